//! Generates Rust from the `.proto` files of the top-level `proto` folder, without a `protoc` on the machine.

use std::error::Error;
use std::path::Path;

fn main() -> Result<(), Box<dyn Error>> {
    // Relative to this crate, where cargo runs this program. With an absolute path cargo would run it again in each
    // checkout that shares a target directory with others.
    let folder = Path::new("../../proto");
    // `admin.proto` belongs to the crate `admin-api`. A change of it must not recompile this crate.
    let files = ["records.proto", "replication.proto", "rpc.proto"].map(|name| folder.join(name));
    for file in &files {
        println!("cargo:rerun-if-changed={}", file.display());
    }
    let descriptors = protox::compile(files, [folder])?;
    prost_build::Config::new().bytes(["."]).compile_fds(descriptors)?;
    Ok(())
}
