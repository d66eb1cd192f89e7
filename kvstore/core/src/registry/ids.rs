//! What names a cluster and a data directory.

use std::fmt;

use serde::{Deserialize, Serialize};

macro_rules! random_numbers {
    ($($(#[$about:meta])* $name:ident)*) => {$(
        $(#[$about])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
        #[serde(try_from = "String", into = "String")]
        pub struct $name(pub u64);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:016x}", self.0)
            }
        }

        impl From<$name> for String {
            fn from(number: $name) -> Self {
                number.to_string()
            }
        }

        impl TryFrom<String> for $name {
            type Error = String;

            fn try_from(text: String) -> Result<Self, String> {
                u64::from_str_radix(&text, 16).map(Self).map_err(|_| format!("'{text}' is not a hexadecimal number"))
            }
        }
    )*};
}

random_numbers! {
    /// The identity of a cluster. Its first leader draws it and commits it through the log.
    ClusterId
    /// The identity of a data directory, drawn when the directory is made.
    DirectoryId
    /// The identity of one run of a server of format 5 or earlier.
    RunId
}
