//! The [JSON spellings](https://protobuf.dev/programming-guides/json/) of protobuf's types, for
//! serde's attribute `with`. `null` reads as the field's default.

use std::fmt::{self, Display};
use std::marker::PhantomData;
use std::str::FromStr;
use std::sync::LazyLock;

use data_encoding::{BASE64, BASE64_NOPAD, Encoding};
use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Reads both alphabets, with or without padding. It skips the line breaks of the tool `base64`.
static ANY_BASE64: LazyLock<Encoding> = LazyLock::new(|| {
    let mut specification = BASE64_NOPAD.specification();
    specification.check_trailing_bits = false;
    specification.ignore.push_str("=\r\n");
    specification.translate.from.push_str("-_");
    specification.translate.to.push_str("+/");
    specification.encoding().unwrap_or(BASE64)
});

/// Fields with their default value are left out.
pub(super) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Reads a number, or a string that `parse` turns into one.
struct NumberOrText<T> {
    expected: &'static str,
    parse: fn(&str) -> Option<T>,
}

impl<T: TryFrom<i64> + TryFrom<u64>> Visitor<'_> for NumberOrText<T> {
    type Value = Option<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.expected)
    }

    fn visit_unit<E: de::Error>(self) -> Result<Option<T>, E> {
        Ok(None)
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<Option<T>, E> {
        T::try_from(number).map(Some).map_err(|_| E::invalid_value(de::Unexpected::Signed(number), &self))
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Option<T>, E> {
        T::try_from(number).map(Some).map_err(|_| E::invalid_value(de::Unexpected::Unsigned(number), &self))
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Option<T>, E> {
        (self.parse)(text).map(Some).ok_or_else(|| E::invalid_value(de::Unexpected::Str(text), &self))
    }
}

/// An optional 64-bit number. It is written as a string.
pub(super) mod some_int {
    use super::{Deserializer, FromStr, NumberOrText, Serializer};

    pub(crate) fn serialize<S: Serializer>(number: &Option<i64>, out: S) -> Result<S::Ok, S::Error> {
        out.collect_str(&number.unwrap_or_default())
    }

    pub(crate) fn deserialize<'de, T, D>(input: D) -> Result<Option<T>, D::Error>
    where
        T: TryFrom<i64> + TryFrom<u64> + FromStr,
        D: Deserializer<'de>,
    {
        input.deserialize_any(NumberOrText { expected: "a 64-bit integer", parse: |text| text.parse().ok() })
    }
}

/// A 64-bit number. It is written as a string.
pub(super) mod int {
    use super::{Deserializer, Display, FromStr, Serializer, some_int};

    pub(crate) fn serialize<S: Serializer>(number: &impl Display, out: S) -> Result<S::Ok, S::Error> {
        out.collect_str(number)
    }

    pub(crate) fn deserialize<'de, T, D>(input: D) -> Result<T, D::Error>
    where
        T: TryFrom<i64> + TryFrom<u64> + FromStr + Default,
        D: Deserializer<'de>,
    {
        some_int::deserialize(input).map(Option::unwrap_or_default)
    }
}

/// Optional bytes, in Base64.
pub(super) mod some_bytes {
    use super::{Deserialize, Deserializer, Serializer, bytes, decode_base64};

    pub(crate) fn serialize<S: Serializer>(value: &Option<Vec<u8>>, out: S) -> Result<S::Ok, S::Error> {
        bytes::serialize(value.as_deref().unwrap_or_default(), out)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Option<Vec<u8>>, D::Error> {
        Option::<String>::deserialize(input)?.as_deref().map(decode_base64).transpose()
    }
}

/// Bytes, in Base64.
pub(super) mod bytes {
    use super::{BASE64, Deserializer, Serializer, some_bytes};

    pub(crate) fn serialize<S: Serializer>(value: &[u8], out: S) -> Result<S::Ok, S::Error> {
        out.serialize_str(&BASE64.encode(value))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<u8>, D::Error> {
        some_bytes::deserialize(input).map(Option::unwrap_or_default)
    }
}

/// A list of byte strings, each in Base64.
pub(super) mod byte_list {
    use super::{BASE64, Deserializer, Serializer, decode_base64, plain};

    pub(crate) fn serialize<S: Serializer>(list: &[Vec<u8>], out: S) -> Result<S::Ok, S::Error> {
        out.collect_seq(list.iter().map(|value| BASE64.encode(value)))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<Vec<u8>>, D::Error> {
        plain::deserialize::<Vec<String>, D>(input)?.iter().map(|text| decode_base64(text)).collect()
    }
}

fn decode_base64<E: de::Error>(text: &str) -> Result<Vec<u8>, E> {
    ANY_BASE64
        .decode(text.as_bytes())
        .map_err(|why| E::custom(format_args!("bytes must be in Base64: {why}")))
}

/// A type that has its usual spelling.
pub(super) mod plain {
    use super::{Deserialize, Deserializer, Serialize, Serializer};

    pub(crate) fn serialize<S: Serializer>(value: &impl Serialize, out: S) -> Result<S::Ok, S::Error> {
        value.serialize(out)
    }

    pub(crate) fn deserialize<'de, T, D>(input: D) -> Result<T, D::Error>
    where
        T: Deserialize<'de> + Default,
        D: Deserializer<'de>,
    {
        Option::deserialize(input).map(Option::unwrap_or_default)
    }
}

/// The names of an enum's values.
pub(super) trait Names {
    const NAMES: &[(i32, &str)];
}

/// Declares a protobuf enum, with the number and the JSON name of each value.
macro_rules! enumeration {
    ($(#[$doc:meta])* $name:ident { $($variant:ident = $number:literal $text:literal),+ }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
        #[repr(i32)]
        pub enum $name {
            $($variant = $number),+
        }

        impl json::Names for $name {
            const NAMES: &[(i32, &str)] = &[$(($number, $text)),+];
        }
    };
}
pub(super) use enumeration;

/// A value of the enum `E`. It is written as its name, and read as a name or a number.
pub(super) struct Named<E>(PhantomData<E>);

impl<E: Names> Named<E> {
    pub(super) fn serialize<S: Serializer>(value: &i32, out: S) -> Result<S::Ok, S::Error> {
        match E::NAMES.iter().find(|(number, _)| number == value) {
            Some((_, name)) => out.serialize_str(name),
            None => out.serialize_i32(*value),
        }
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<i32, D::Error> {
        let parse = |text: &str| E::NAMES.iter().find(|(_, name)| *name == text).map(|(number, _)| *number);
        let expected = "the name or number of an enum's value";
        input.deserialize_any(NumberOrText { expected, parse }).map(Option::unwrap_or_default)
    }
}

/// A list of values of the enum `E`.
pub(super) struct NamedList<E>(PhantomData<E>);

#[derive(Serialize, Deserialize)]
#[serde(bound = "E: Names", transparent)]
struct ListItem<E>(#[serde(with = "Named::<E>")] i32, #[serde(skip)] PhantomData<E>);

impl<E: Names> NamedList<E> {
    pub(super) fn serialize<S: Serializer>(list: &[i32], out: S) -> Result<S::Ok, S::Error> {
        out.collect_seq(list.iter().map(|value| ListItem::<E>(*value, PhantomData)))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<i32>, D::Error> {
        Ok(plain::deserialize::<Vec<ListItem<E>>, D>(input)?.into_iter().map(|item| item.0).collect())
    }
}

#[cfg(test)]
mod tests;
