//! Generates clients and servers of the services in `rpc.proto`. Their messages are the `proto` crate's.

use std::error::Error;

use protox::{
    Compiler,
    prost_reflect::{MessageDescriptor, MethodDescriptor, ServiceDescriptor},
};
use tonic_build::manual::{Builder, Method, Service};

const FOLDER: &str = "../proto";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed={FOLDER}");
    let pool = Compiler::new([FOLDER])?.open_file("rpc.proto")?.descriptor_pool();
    let services: Vec<Service> = pool.services().map(service).collect();
    Builder::new().build_transport(false).compile(&services);
    Ok(())
}

fn service(declared: ServiceDescriptor) -> Service {
    let mut service = Service::builder().name(declared.name()).package(declared.package_name());
    for declared in declared.methods() {
        service = service.method(method(&declared));
    }
    service.build()
}

fn method(declared: &MethodDescriptor) -> Method {
    let mut method = Method::builder()
        .name(snake_case(declared.name()))
        .route_name(declared.name())
        .input_type(rust_type(&declared.input()))
        .output_type(rust_type(&declared.output()))
        .codec_path(codec(declared));
    if declared.is_client_streaming() {
        method = method.client_streaming();
    }
    if declared.is_server_streaming() {
        method = method.server_streaming();
    }
    method.build()
}

/// The codecs of this crate write the same bytes as prost's; they differ in copying and in where large messages are encoded.
fn codec(method: &MethodDescriptor) -> &'static str {
    match method.full_name() {
        "sharddb.rpc.Node.Link" => "crate::codec::LinkCodec",
        "sharddb.rpc.Node.Call" => "crate::codec::CallCodec",
        _ => "tonic_prost::ProstCodec",
    }
}

/// `sharddb.kv.Fragment` is `proto::kv::Fragment`. A batch has a type of its own, since it is sent already encoded.
fn rust_type(message: &MessageDescriptor) -> String {
    match message.full_name() {
        "sharddb.rpc.Batch" => "crate::codec::Batch".to_owned(),
        name => name.replacen("sharddb", "proto", 1).replace('.', "::"),
    }
}

fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !snake.is_empty() {
            snake.push('_');
        }
        snake.push(letter.to_ascii_lowercase());
    }
    snake
}
