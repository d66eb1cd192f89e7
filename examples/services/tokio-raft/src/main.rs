//! One server on a real machine. It prints its facts on standard output.

use std::io;

#[tokio::main(flavor = "current_thread")]
async fn main() -> io::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [directory, address, members @ ..] = &arguments[..] else {
        return Err(io::Error::other("usage: tokio-raft DIRECTORY OWN_ADDRESS ADDRESS_OF_EACH_MEMBER..."));
    };
    tracing_subscriber::fmt().init();
    tokio_raft::serve(directory, address, members).await
}
