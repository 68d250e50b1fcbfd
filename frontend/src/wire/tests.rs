//! Messages from whoever may send them.

use bytes::{BufMut, BytesMut};
use pgwire::messages::{PgWireFrontendMessage, data::RowDescription};
use plan::Field;
use proptest::prelude::*;
use types::{Oid, SqlType};

use super::{request::COPIED_BYTES_MAX, *};

fn message(tag: u8, body: &[u8]) -> BytesMut {
    let mut out = BytesMut::new();
    out.put_u8(tag);
    out.put_u32(body.len() as u32 + 4);
    out.put_slice(body);
    out
}

fn frame(input: &mut BytesMut) -> Frame {
    match take_frame(input) {
        Ok(Taken::Whole(frame)) => frame,
        other => panic!("no message but {other:?}"),
    }
}

/// Decodes a short message that pgwire has a type for.
fn decode(tag: u8, body: &[u8]) -> Result<PgWireFrontendMessage, DecodeError> {
    let mut frame = Frame { tag, body: BytesMut::from(body) };
    match Request::decode(&mut frame)? {
        Request::Message { message, long_text: None } => Ok(message),
        other => panic!("no short message but {other:?}"),
    }
}

/// Whatever passes validation is decoded without loss: encoding it gives the same bytes.
fn assert_round_trip(mut frame: Frame) {
    let original = message(frame.tag, &frame.body);
    if let Ok(Request::Message { message, long_text: None }) = Request::decode(&mut frame) {
        let mut encoded = BytesMut::new();
        message.encode(&mut encoded).expect("a short message");
        assert_eq!(encoded, original);
    }
}

#[test]
fn a_message_is_taken_once_it_is_whole() {
    let whole = message(b'Q', b"select 1\0");
    for split in 0..whole.len() {
        let mut part = BytesMut::from(&whole[..split]);
        assert!(matches!(take_frame(&mut part), Ok(Taken::Needs(needs)) if needs > split), "{split}");
        assert_eq!(part.len(), split);
        assert_eq!(next_whole(&part), None);
    }
    let mut input = whole.clone();
    input.extend_from_slice(&whole);
    assert_eq!(next_whole(&input), Some(b'Q'));
    let frame = frame(&mut input);
    let Ok(PgWireFrontendMessage::Query(query)) = decode(frame.tag, &frame.body) else { panic!("a query") };
    assert_eq!(query.query, "select 1");
    assert_eq!(input, whole);
}

#[test]
fn lengths_and_types_are_checked_before_anything_is_read() {
    let length = |tag: u8, length: i32| {
        let mut input = BytesMut::new();
        input.put_u8(tag);
        input.put_i32(length);
        take_frame(&mut input).err()
    };
    for bad in [i32::MIN, -1, 0, 3, i32::MAX] {
        assert_eq!(length(b'Q', bad), Some(FrameError::Length), "{bad}");
    }
    assert_eq!(length(b'Q', MESSAGE_BYTES_MAX as i32), None);
    assert_eq!(length(b'S', SHORT_MESSAGE_BYTES_MAX as i32 + 1), Some(FrameError::Length));
    assert_eq!(length(b'!', 4), Some(FrameError::UnknownType(b'!')));
    let startup = |length: i32| startup_packet(&mut BytesMut::from(&length.to_be_bytes()[..])).err();
    for bad in [i32::MIN, -1, 0, 7, STARTUP_BYTES_MAX as i32 + 1] {
        assert_eq!(startup(bad), Some(FrameError::StartupLength), "{bad}");
    }
    assert_eq!(startup(8), None);
}

#[test]
fn a_bind_message_is_read() {
    let body = b"p\0s\0\0\x01\0\x01\0\x02\0\0\0\x01x\xff\xff\xff\xff\0\x02\0\0\0\x01";
    let Ok(PgWireFrontendMessage::Bind(bind)) = decode(b'B', body) else { panic!("a bind message") };
    assert_eq!((bind.portal_name.as_deref(), bind.statement_name.as_deref()), (Some("p"), Some("s")));
    assert_eq!((format_code(&bind.parameter_format_codes, 0), format_code(&bind.parameter_format_codes, 1)), (1, 1));
    assert_eq!(bind.parameters.iter().map(|value| value.as_deref()).collect::<Vec<_>>(), [Some(&b"x"[..]), None]);
    assert_eq!(bind.result_column_format_codes, [0, 1]);
    assert_eq!(format_code(&[], 3), 0);
}

#[test]
fn parameters_are_not_copied() {
    let mut frame = Frame { tag: b'B', body: BytesMut::from(&b"\0\0\0\0\0\x01\0\0\0\x01x\0\0"[..]) };
    let place = frame.body[10..].as_ptr();
    let Ok(Request::Message { message: PgWireFrontendMessage::Bind(bind), .. }) = Request::decode(&mut frame) else {
        panic!("a bind message")
    };
    assert_eq!(bind.parameters[0].as_ref().map(|value| value.as_ptr()), Some(place));
}

#[test]
fn a_long_statement_is_not_copied() {
    let sql = "x".repeat(COPIED_BYTES_MAX);
    let mut frame = Frame { tag: b'P', body: BytesMut::from(format!("s\0{sql}\0\0\x01\0\0\0\x17").as_bytes()) };
    let place = frame.body[2..].as_ptr();
    let decoded = Request::decode(&mut frame);
    let Ok(Request::Message { message: PgWireFrontendMessage::Parse(parse), long_text: Some(text) }) = decoded else {
        panic!("a long parse message")
    };
    assert_eq!((text, text.as_ptr()), (sql.as_str(), place));
    assert_eq!(parse.name.as_deref(), Some("s"));
    assert_eq!(parse.type_oids, [23]);
}

#[test]
fn a_function_call_is_read() {
    let body = b"\0\0\0\x07\0\x01\0\x01\0\x02\0\0\0\x01x\xff\xff\xff\xff\0\x01";
    let mut frame = Frame { tag: b'F', body: BytesMut::from(&body[..]) };
    let Ok(Request::FunctionCall(call)) = Request::decode(&mut frame) else { panic!("a function call") };
    assert_eq!((call.function, call.result), (7, 1));
    assert_eq!(call.arguments.parameter_format_codes, [1]);
    let values: Vec<_> = call.arguments.parameters.iter().map(|value| value.as_deref()).collect();
    assert_eq!(values, [Some(&b"x"[..]), None]);
}

#[test]
fn a_parameter_status_has_any_length_and_no_zero_bytes() {
    let value = "x".repeat(40_000);
    let mut out = BytesMut::new();
    parameter_status(&mut out, "a\0b", &value);
    assert_eq!(out, message(b'S', format!("ab\0{value}\0").as_bytes()));
}

#[test]
fn a_reused_row_description_keeps_nothing_of_the_last() {
    let field = |name: &str| Field { name: name.to_owned(), sql_type: SqlType::new(Oid::INT4), origin: (0, 0) };
    let (mut reused, mut out, mut fresh) = (RowDescription::default(), BytesMut::new(), BytesMut::new());
    row_description(&mut BytesMut::new(), &mut reused, &[field("first"), field("second")], |_| true);
    row_description(&mut out, &mut reused, &[field("a")], |_| false);
    row_description(&mut fresh, &mut RowDescription::default(), &[field("a")], |_| false);
    assert_eq!(out, fresh);
}

#[test]
fn what_does_not_add_up_is_malformed() {
    let cases: [(u8, &[u8]); 10] = [
        (b'Q', b"no end"),
        (b'Q', b"a\0b\0"),
        (b'P', b"\0select\0\0\x02\0\0\0\x01"),
        (b'B', b"\0\0\0\0\0\x01\xff\xff\xff\xfe\0\0"),
        (b'B', b"\0\0\0\0\0\x01\x7f\xff\xff\xff\0\0"),
        (b'B', b"\0\0\xff\xff\0\0\0\0"),
        (b'D', b"Xname\0"),
        (b'E', b"\0\0\0"),
        (b'S', b"x"),
        (b'C', b""),
    ];
    for (tag, body) in cases {
        assert!(matches!(decode(tag, body), Err(DecodeError::Malformed(_))), "{} {body:?}", tag as char);
    }
}

#[test]
fn text_that_is_not_utf8_is_named() {
    let Err(DecodeError::Encoding(error)) = decode(b'Q', b"select '\xc3\x28'\0") else { panic!("an error") };
    assert_eq!(error.state().code(), "22021");
    assert_eq!(error.message(), "invalid byte sequence for encoding \"UTF8\": 0xc3 0x28");
}

#[test]
fn copy_data_is_handed_on_as_it_comes() {
    let mut input = message(b'd', b"hello");
    input.truncate(7);
    let mut rest = 0;
    let mut taken = BytesMut::new();
    loop {
        match take_piece(&mut input, &mut rest) {
            Ok(Taken::Whole(Piece::Data(data))) => taken.extend_from_slice(&data),
            Ok(Taken::Whole(Piece::Message(frame))) => break assert_eq!(frame.tag, b'c'),
            Ok(Taken::Needs(_)) if rest == 3 => {
                input.extend_from_slice(b"llo");
                input.extend_from_slice(&message(b'd', b""));
                input.extend_from_slice(&message(b'c', b""));
            }
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(&taken[..], b"hello");
}

proptest! {
    #[test]
    fn no_bytes_make_the_decoder_panic(bytes in proptest::collection::vec(any::<u8>(), 0..300)) {
        let mut input = BytesMut::from(&bytes[..]);
        while let Ok(Taken::Whole(frame)) = take_frame(&mut input) {
            assert_round_trip(frame);
        }
        let _ = Startup::decode(BytesMut::from(&bytes[..]));
        let _ = startup_packet(&mut BytesMut::from(&bytes[..]));
    }

    #[test]
    fn no_body_makes_its_message_panic(
        tag in proptest::sample::select(b"QPBDECHSXdcfFp".to_vec()),
        body in proptest::collection::vec(prop_oneof![Just(0_u8), Just(255), any::<u8>()], 0..64),
    ) {
        let _ = sasl_initial_response(BytesMut::from(&body[..]));
        assert_round_trip(Frame { tag, body: BytesMut::from(&body[..]) });
    }

    #[test]
    fn pieces_of_copy_data_add_up(
        chunks in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..20), 0..10),
        splits in proptest::collection::vec(1_usize..15, 1..40),
    ) {
        let mut stream = BytesMut::new();
        chunks.iter().for_each(|chunk| stream.extend_from_slice(&message(b'd', chunk)));
        let (mut input, mut rest, mut taken, mut splits) = (BytesMut::new(), 0, Vec::new(), splits.into_iter().cycle());
        loop {
            match take_piece(&mut input, &mut rest) {
                Ok(Taken::Whole(Piece::Data(data))) => taken.extend_from_slice(&data),
                Ok(Taken::Needs(_)) if stream.is_empty() => break,
                Ok(Taken::Needs(_)) => {
                    let split = splits.next().unwrap_or(1).min(stream.len());
                    input.extend_from_slice(&stream.split_to(split));
                }
                other => prop_assert!(false, "{:?}", other),
            }
        }
        prop_assert_eq!(taken, chunks.concat());
    }
}
