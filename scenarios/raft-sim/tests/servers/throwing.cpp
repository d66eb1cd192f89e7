// Ends with an exception that nothing catches.
namespace storage {
struct Log {
    __attribute__((noinline)) void compact(int index) {
        if (index > 0) throw index; /* compact */
    }
};
}

int main(int count, char **) {
    storage::Log().compact(count); /* main */
}
