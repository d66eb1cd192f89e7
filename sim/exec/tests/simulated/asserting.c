/* States a false assertion as the SDK for C++ does: through stdio, without a flush. Then it runs on. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

int main(void) {
    FILE *file = fopen(getenv("ANTITHESIS_SDK_LOCAL_OUTPUT"), "w");
    if (!file || fchmod(fileno(file), 0644) || ftruncate(fileno(file), 0)) return 1;
    fprintf(file, "%s\n",
            "{\"antithesis_assert\":{\"assert_type\":\"always\",\"message\":\"buffered\",\"condition\":false,"
            "\"hit\":true,\"must_hit\":true,\"details\":{\"ratio\":-nan}}}");
    return pause();
}
