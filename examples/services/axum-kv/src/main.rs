//! One replica on a real machine.

use std::io;

#[tokio::main(flavor = "current_thread")]
async fn main() -> io::Result<()> {
    let mut arguments = std::env::args().skip(1);
    let (Some(directory), Some(listen), next) = (arguments.next(), arguments.next(), arguments.next()) else {
        return Err(io::Error::other("usage: axum-kv DIRECTORY ADDRESS [ADDRESS_OF_NEXT_REPLICA]"));
    };
    axum_kv::serve(axum_kv::Config { listen, next, directory: directory.into(), replies_before_sync: false }).await
}
