//! Client messages: whatever bytes come, validation and pgwire's decoder answer a message, an error, or ask for more.
//! A message that passes is decoded without loss.

#![no_main]

// Compiled here by itself: the frontend's crate would bring the whole query engine along.
#[allow(dead_code, unused_imports)]
#[path = "../../../frontend/src/wire/mod.rs"]
mod wire;

use bytes::BytesMut;
use libfuzzer_sys::fuzz_target;
use wire::{Request, Startup, Taken, sasl_initial_response, startup_packet, take_frame, take_piece};

fuzz_target!(|data: &[u8]| {
    let _ = Startup::decode(BytesMut::from(data));
    let _ = sasl_initial_response(BytesMut::from(data));
    if let Ok(Taken::Whole(packet)) = startup_packet(&mut BytesMut::from(data)) {
        let _ = Startup::decode(packet);
    }

    let mut input = BytesMut::from(data);
    while let Ok(Taken::Whole(mut frame)) = take_frame(&mut input) {
        let body = frame.body.clone();
        if let Ok(Request::Message { message, long_text: None }) = Request::decode(&mut frame) {
            let mut encoded = BytesMut::new();
            // pgwire's encoder has a lower limit for authentication messages than PostgreSQL.
            if message.encode(&mut encoded).is_ok() {
                assert_eq!(encoded[5..], body[..]);
            }
        }
    }

    let (mut input, mut rest) = (BytesMut::from(data), 0);
    while let Ok(Taken::Whole(_)) = take_piece(&mut input, &mut rest) {}
});
