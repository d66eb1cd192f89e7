//! Generates the client and the server. The messages are written in Rust, so the build needs no `protoc`.

use tonic_build::manual::{Builder, Method, Service};

fn main() {
    let method = |name: &str, route: &str, input: &str, output: &str| {
        let method = Method::builder().name(name).route_name(route).codec_path("tonic_prost::ProstCodec");
        method.input_type(format!("crate::protocol::{input}")).output_type(format!("crate::protocol::{output}")).build()
    };
    let service = Service::builder()
        .name("Kv")
        .package("kv")
        .method(method("get", "Get", "Key", "Record"))
        .method(method("append", "Append", "Append", "Done"))
        .method(method("replicate", "Replicate", "Record", "Done"));
    Builder::new().compile(&[service.build()]);
}
