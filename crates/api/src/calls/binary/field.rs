//! The fields of binary frames. Each value has exactly one encoding.

/// Why a binary frame is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DecodeError {
    /// The frame ends before its last field does.
    #[error("the frame ends early")]
    Truncated,
    /// This many bytes follow the last field.
    #[error("{0} bytes follow the last field")]
    TrailingBytes(usize),
    /// No message with this tag is allowed at its position.
    #[error("tag {0} is not allowed here")]
    UnknownTag(u8),
    /// A flag is neither 0 nor 1.
    #[error("a flag is neither 0 nor 1")]
    BadFlag,
    /// A string is not UTF-8.
    #[error("a string is not UTF-8")]
    NotUtf8,
}

pub(super) trait Field: Sized {
    fn write(&self, output: &mut Vec<u8>);
    fn read(input: &mut &[u8]) -> Result<Self, DecodeError>;
}

/// Takes one field from the start of `input`.
pub(super) fn read<T: Field>(input: &mut &[u8]) -> Result<T, DecodeError> {
    T::read(input)
}

macro_rules! integers {
    ($($type:ty),*) => {$(
        impl Field for $type {
            fn write(&self, output: &mut Vec<u8>) {
                output.extend_from_slice(&self.to_le_bytes());
            }

            fn read(input: &mut &[u8]) -> Result<Self, DecodeError> {
                let (bytes, rest) = input.split_first_chunk().ok_or(DecodeError::Truncated)?;
                *input = rest;
                Ok(Self::from_le_bytes(*bytes))
            }
        }
    )*};
}

integers!(u8, u32, u64);

/// Encodes each struct as its fields, in the given order. The field after `lacks` is not encoded.
macro_rules! records {
    ($($type:ident { $($field:ident),* $(; lacks $added:ident)? })*) => {$(
        impl Field for $type {
            fn write(&self, output: &mut Vec<u8>) {
                $(self.$field.write(output);)*
            }

            fn read(input: &mut &[u8]) -> Result<Self, DecodeError> {
                Ok(Self { $($field: read(input)?,)* $($added: Default::default())? })
            }
        }
    )*};
}

pub(super) use records;

impl Field for bool {
    fn write(&self, output: &mut Vec<u8>) {
        output.push(u8::from(*self));
    }

    fn read(input: &mut &[u8]) -> Result<Self, DecodeError> {
        match read::<u8>(input)? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(DecodeError::BadFlag),
        }
    }
}

impl Field for String {
    fn write(&self, output: &mut Vec<u8>) {
        // If the length overflows, the receiver rejects the frame by its size.
        (self.len() as u32).write(output);
        output.extend_from_slice(self.as_bytes());
    }

    fn read(input: &mut &[u8]) -> Result<Self, DecodeError> {
        let length = read::<u32>(input)? as usize;
        let bytes = input.split_off(..length).ok_or(DecodeError::Truncated)?;
        str::from_utf8(bytes).map(str::to_owned).or(Err(DecodeError::NotUtf8))
    }
}

impl<T: Field> Field for Option<T> {
    fn write(&self, output: &mut Vec<u8>) {
        self.is_some().write(output);
        if let Some(value) = self {
            value.write(output);
        }
    }

    fn read(input: &mut &[u8]) -> Result<Self, DecodeError> {
        if read(input)? { read(input).map(Some) } else { Ok(None) }
    }
}
