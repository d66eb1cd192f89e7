//! One replica on a real machine.

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), tonic_kv::Error> {
    let mut arguments = std::env::args().skip(1);
    let (Some(directory), Some(address), next) = (arguments.next(), arguments.next(), arguments.next()) else {
        return Err("usage: tonic-kv DIRECTORY ADDRESS [ADDRESS_OF_NEXT_REPLICA]".into());
    };
    tonic_kv::serve(address.parse()?, next, directory.into()).await
}
