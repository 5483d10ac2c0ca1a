//! Spans as messages of the OpenTelemetry protocol (OTLP).

use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::{AnyValue, InstrumentationScope, KeyValue, any_value};
use opentelemetry_proto::tonic::resource::v1::Resource;
use opentelemetry_proto::tonic::trace::v1::span::{Link, SpanKind as Kind};
use opentelemetry_proto::tonic::trace::v1::status::StatusCode;
use opentelemetry_proto::tonic::trace::v1::{ResourceSpans, ScopeSpans, Span, Status};
use prost::Message;
use prost::encoding::{WireType, encode_key, encode_varint};

use super::context::TraceContext;
use super::span::{AttributeValue, EndedSpan, SpanKind, SpanRecord};

/// The numbers of these fields in a request and in its [`ResourceSpans`].
const RESOURCE_SPANS: u32 = 1;
const SCOPE_SPANS: u32 = 2;

/// The request that delivers these spans.
pub(super) fn request(service: &str, spans: Vec<SpanRecord>) -> ExportTraceServiceRequest {
    let attributes = vec![
        attribute("service.name", service.to_owned().into()),
        attribute("service.version", env!("CARGO_PKG_VERSION").into()),
        attribute("process.pid", i64::from(std::process::id()).into()),
    ];
    let scope = InstrumentationScope { name: "helios".into(), ..Default::default() };
    let scope_spans =
        ScopeSpans { scope: Some(scope), spans: spans.into_iter().map(span).collect(), ..Default::default() };
    let resource = Some(Resource { attributes, ..Default::default() });
    ExportTraceServiceRequest {
        resource_spans: vec![ResourceSpans {
            resource,
            scope_spans: vec![scope_spans],
            ..Default::default()
        }],
    }
}

/// The same request in Protocol Buffers, where messages that follow each other are merged. So each
/// span is encoded by itself, while its memory is in the cache, and its length is computed once
/// instead of once for each message around it.
pub(super) fn protobuf(service: &str, spans: Vec<SpanRecord>) -> Vec<u8> {
    let mut resource = request(service, Vec::new()).resource_spans.remove(0);
    let mut scope = resource.scope_spans.remove(0).encode_to_vec();
    let mut one = ScopeSpans::default();
    for record in spans {
        one.spans.push(span(record));
        one.encode_raw(&mut scope);
        one.spans.clear();
    }
    let resource = with_field(resource.encode_to_vec(), SCOPE_SPANS, &scope);
    with_field(Vec::new(), RESOURCE_SPANS, &resource)
}

/// Appends an encoded message to another one, as the field with this number.
fn with_field(mut message: Vec<u8>, number: u32, field: &[u8]) -> Vec<u8> {
    encode_key(number, WireType::LengthDelimited, &mut message);
    encode_varint(field.len() as u64, &mut message);
    message.extend_from_slice(field);
    message
}

fn span(record: SpanRecord) -> Span {
    let (trace_id, span_id) = ids(record.context);
    let EndedSpan { kind, name, took, attributes, links } = record.span;
    let kind = match kind {
        SpanKind::Internal => Kind::Internal,
        SpanKind::Server => Kind::Server,
        SpanKind::Client => Kind::Client,
        SpanKind::Consumer => Kind::Consumer,
    };
    let link = |to: TraceContext| {
        let (trace_id, span_id) = ids(to);
        Link { trace_id, span_id, ..Default::default() }
    };
    let failed =
        record.error.as_deref().map(|error| attribute("error.type", error_type(error).to_owned().into()));
    let status = record.error.map(|message| Status { message, code: StatusCode::Error as i32 });
    Span {
        trace_id,
        span_id,
        parent_span_id: record.parent.map(|parent| ids(parent).1).unwrap_or_default(),
        name: name.into_owned(),
        kind: kind as i32,
        start_time_unix_nano: record.ended.saturating_sub(took.as_nanos() as u64),
        end_time_unix_nano: record.ended,
        attributes: attributes.into_iter().map(|(key, value)| attribute(key, value)).chain(failed).collect(),
        links: links.into_iter().map(link).collect(),
        status,
        ..Default::default()
    }
}

/// The status or code of an error. Other texts are none that one could group by.
fn error_type(error: &str) -> &str {
    let is_code = error.len() <= 64 && error.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if is_code { error } else { "_OTHER" }
}

fn ids(context: TraceContext) -> (Vec<u8>, Vec<u8>) {
    let (trace, span) = context.ids();
    (trace.to_be_bytes().to_vec(), span.to_be_bytes().to_vec())
}

fn attribute(key: &str, value: AttributeValue) -> KeyValue {
    let value = match value {
        AttributeValue::Text(text) => any_value::Value::StringValue(text.into_owned()),
        AttributeValue::Number(number) => any_value::Value::IntValue(number),
    };
    KeyValue { key: key.to_owned(), value: Some(AnyValue { value: Some(value) }), ..Default::default() }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn spans_that_are_encoded_one_by_one_are_the_same_request() {
        let record = |number: i64| SpanRecord {
            context: TraceContext::root(true),
            parent: None,
            span: EndedSpan::new(SpanKind::Server, "a:b", Duration::ZERO).with("number", number),
            ended: 7,
            error: (number == 3).then(|| "FAILED".to_owned()),
        };
        let spans: Vec<_> = (0..200).map(record).collect();
        let encoded = protobuf("shop", spans.clone());
        assert_eq!(ExportTraceServiceRequest::decode(&encoded[..]).unwrap(), request("shop", spans));
    }
}
