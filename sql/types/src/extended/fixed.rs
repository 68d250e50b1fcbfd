//! Types whose values are a few bytes that are ordered as the values are: keys, rows and the protocol have the same.

/// Implements `ExtendedValue` for such a type.
macro_rules! fixed_value {
    (
        $value:ident: $oid:ident, $length:literal bytes;
        from_bytes = $from_bytes:expr;
        to_bytes = $to_bytes:expr;
        read = $read:expr;
        write = $write:expr;
    ) => {
        impl $value {
            fn fixed_bytes(&self) -> [u8; $length] {
                let to_bytes: fn(&$value) -> [u8; $length] = $to_bytes;
                to_bytes(self)
            }

            fn of_fixed_bytes(bytes: [u8; $length]) -> Self {
                let from_bytes: fn([u8; $length]) -> Self = $from_bytes;
                from_bytes(bytes)
            }
        }

        impl $crate::extended::ExtendedValue for $value {
            fn is_type(oid: $crate::Oid) -> bool {
                oid == $crate::Oid::$oid
            }

            fn oid(&self) -> $crate::Oid {
                $crate::Oid::$oid
            }

            fn read(text: &str, _: $crate::SqlType, _: $crate::extended::Reading<'_>) -> sql_error::SqlResult<Self> {
                let read: fn(&str) -> sql_error::SqlResult<Self> = $read;
                read(text)
            }

            fn write(&self, _: &$crate::FormatSettings, out: &mut String) {
                let write: fn(&$value, &mut String) = $write;
                write(self, out);
            }

            fn write_key(&self, out: &mut Vec<u8>) -> sql_error::SqlResult<()> {
                out.extend_from_slice(&self.fixed_bytes());
                Ok(())
            }

            fn encode(&self, out: &mut Vec<u8>) {
                out.extend_from_slice(&self.fixed_bytes());
            }

            fn decode(reader: &mut $crate::payload::Reader<'_>) -> sql_error::SqlResult<Self> {
                reader.array().map(Self::of_fixed_bytes)
            }

            fn send(&self, out: &mut bytes::BytesMut) -> sql_error::SqlResult<()> {
                out.extend_from_slice(&self.fixed_bytes());
                Ok(())
            }

            fn receive(reader: &mut $crate::wire::WireReader<'_>, _: $crate::Oid) -> sql_error::SqlResult<Self> {
                reader.array().map(Self::of_fixed_bytes)
            }

            fn size(&self) -> usize {
                $length
            }
        }
    };
}
pub(super) use fixed_value;
