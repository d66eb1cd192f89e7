//! One server as a real process. It prints its facts on standard output.

mod server;

use std::io;

use rand::random_range;
use three_ways::Bug;
use tokio::{fs, net};

fn log_line(line: &str) {
    println!("{line}");
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> io::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [folder, id, hosts, bug] = &arguments[..] else {
        return Err(io::Error::other("usage: three-ways FOLDER ID ADDRESS,ADDRESS... BUG"));
    };
    let hosts: Vec<String> = hosts.split(',').map(str::to_owned).collect();
    server::serve(folder, id.parse().map_err(io::Error::other)?, &hosts, Bug::named(bug).map_err(io::Error::other)?)
        .await
}
