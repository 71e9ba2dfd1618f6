//! Generates the messages, the server and the client from `proto/admin.proto`, without a `protoc` on the machine.

use std::error::Error;
use std::path::PathBuf;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=../../proto/admin.proto");
    let mut compiler = protox::Compiler::new(["../../proto"])?;
    // The source info has the comments, which clients can then read by reflection.
    compiler.include_source_info(true).open_file("admin.proto")?;
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    std::fs::write(out.join("descriptors.bin"), compiler.encode_file_descriptor_set())?;
    let generator = tonic_prost_build::configure().build_transport(false).btree_map(".");
    Ok(generator.compile_fds(compiler.file_descriptor_set())?)
}
