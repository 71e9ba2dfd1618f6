//! The gRPC API for operators.
