//! Damages a real member's data folder: corrupts every byte, deletes every file, and replaces every
//! file with an older copy.
//!
//! Opening the folder must either keep all acknowledged data, or fail and name the file and, if
//! possible, the offset. docs/reference/contract.md lists the exceptions.
// promise:corruption

mod bytes;
mod folder;
mod swaps;
