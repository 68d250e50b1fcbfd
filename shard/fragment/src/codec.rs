//! Fragments as bytes: DataFusion's encoding of plans, extended by our leaf and functions.
//!
//! Functions are named by key and found again in the built-in tables, so both sides need the same build of them.
//! Decoding trusts nothing: bytes that no encoder made answer an error.

use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use catalog::ColumnId;
use datafusion::{
    common::{Result, tree_node::TreeNodeRecursion},
    execution::TaskContext,
    logical_expr::{AggregateUDF, ScalarUDF},
    physical_expr::{PhysicalExpr, expressions::CaseExpr},
    physical_expr_common::physical_expr::{proto_decode::PhysicalExprDecodeCtx, proto_encode::PhysicalExprEncodeCtx},
    physical_plan::ExecutionPlan,
};
use datafusion_proto::{
    bytes::{physical_plan_from_bytes_with_extension_codec, physical_plan_to_bytes_with_extension_codec},
    physical_plan::{PhysicalExtensionCodec, PhysicalProtoConverterExtension},
};
use functions::EvalContext;
use prost::Message;
use sql_error::{SqlError, SqlResult};
use types::{
    Datum, Oid, SqlType,
    payload::{decode_payload, encode_payload},
};

use crate::{
    aggregate::{AggregateSpec, CallOrder, PgAggregate},
    error::{from_datafusion, to_datafusion},
    join::{HashJoin, InBucket},
    logic::{Logic, LogicKind},
    registry,
    rows::ScanColumn,
    scalar::{Operation, PgScalar, SubscriptKind},
    scan::{LeafSource, ScanLeaf, ScanSpec},
    sort::PgSort,
    wire::{self, ScalarKind},
};

/// Protobuf's decoder refuses more than 100 messages inside each other; the rest is for the types and values of leaves.
const NESTING_MAX: usize = 90;

/// Decoding asks for a context. Its registry is empty: plans call none of DataFusion's own functions.
static FUNCTIONS: LazyLock<Arc<TaskContext>> = LazyLock::new(Arc::default);

/// Serializes a fragment: a plan with one leaf, to be evaluated under `context`.
pub fn encode_fragment(plan: &Arc<dyn ExecutionPlan>, context: &EvalContext) -> SqlResult<Bytes> {
    let plan = encode_plan(plan).map_err(|error| from_datafusion(&error))?;
    let message = wire::FragmentPlan { context: Some(wire::Context::of(context)), plan };
    Ok(message.encode_to_vec().into())
}

/// Whether a fragment may hold this plan.
pub fn is_encodable(plan: &Arc<dyn ExecutionPlan>) -> bool {
    plan_nesting(plan) <= NESTING_MAX && encode_plan(plan).is_ok()
}

fn encode_plan(plan: &Arc<dyn ExecutionPlan>) -> Result<Bytes> {
    let codec = FragmentCodec { context: None, source: None };
    physical_plan_to_bytes_with_extension_codec(HashJoin::unwrapped(Arc::clone(plan))?, &codec)
}

/// Messages inside each other that a plan is encoded as, at most: two for an operator, three more around its expressions.
fn plan_nesting(plan: &Arc<dyn ExecutionPlan>) -> usize {
    let mut deepest = plan.children().into_iter().map(plan_nesting).max().unwrap_or(0);
    let visited = plan.apply_expressions(&mut |expr| {
        deepest = deepest.max(3 + expr_nesting(expr));
        Ok(TreeNodeRecursion::Continue)
    });
    visited.map_or(NESTING_MAX, |_| deepest) + 2
}

fn expr_nesting(expr: &Arc<dyn PhysicalExpr>) -> usize {
    2 + usize::from(expr.is::<CaseExpr>()) + expr.children().into_iter().map(expr_nesting).max().unwrap_or(0)
}

/// Reads a fragment and connects its leaf.
pub fn decode_fragment(bytes: &[u8], source: Arc<dyn LeafSource>) -> SqlResult<Arc<dyn ExecutionPlan>> {
    let malformed = |_| SqlError::internal("fragment is malformed");
    let message = wire::FragmentPlan::decode(bytes).map_err(malformed)?;
    let context = message.context.unwrap_or_default().into_eval()?;
    let codec = FragmentCodec { context: Some(Arc::new(context)), source: Some(source) };
    physical_plan_from_bytes_with_extension_codec(&message.plan, &FUNCTIONS, &codec)
        .and_then(HashJoin::within)
        .and_then(PgSort::within)
        .map_err(|error| from_datafusion(&error))
}

#[derive(Debug)]
struct FragmentCodec {
    /// Set when decoding.
    context: Option<Arc<EvalContext>>,
    /// Set when decoding.
    source: Option<Arc<dyn LeafSource>>,
}

impl PhysicalExtensionCodec for FragmentCodec {
    fn try_decode(
        &self,
        buf: &[u8],
        _: &[Arc<dyn ExecutionPlan>],
        _: &TaskContext,
        _: &dyn PhysicalProtoConverterExtension,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let spec = decode_scan(buf).map_err(to_datafusion)?;
        let leaf = ScanLeaf::new(Arc::new(spec));
        Ok(Arc::new(match &self.source {
            Some(source) => leaf.with_source(Arc::clone(source)),
            None => leaf,
        }))
    }

    fn try_encode(
        &self,
        node: Arc<dyn ExecutionPlan>,
        buf: &mut Vec<u8>,
        _: &dyn PhysicalProtoConverterExtension,
    ) -> Result<()> {
        let Some(leaf) = node.downcast_ref::<ScanLeaf>() else {
            return datafusion::common::not_impl_err!("{} inside a fragment", node.name());
        };
        buf.extend_from_slice(&encode_scan(leaf.spec()).encode_to_vec());
        Ok(())
    }

    fn try_decode_udf(&self, name: &str, buf: &[u8]) -> Result<Arc<ScalarUDF>> {
        let context = self.context.clone().ok_or_else(|| to_datafusion(SqlError::internal("no context")))?;
        let function = decode_scalar(buf, context);
        Ok(function.map_err(|error| to_datafusion(error.with_context(format!("function {name}"))))?.into_udf())
    }

    fn try_encode_udf(&self, node: &ScalarUDF, buf: &mut Vec<u8>) -> Result<()> {
        if let Some(function) = (node.inner().as_ref() as &dyn std::any::Any).downcast_ref::<PgScalar>() {
            let message = encode_scalar(function).map_err(to_datafusion)?;
            buf.extend_from_slice(&message.encode_to_vec());
        }
        Ok(())
    }

    fn try_decode_expr(
        &self,
        buf: &[u8],
        inputs: &[Arc<dyn PhysicalExpr>],
        context: &PhysicalExprDecodeCtx<'_>,
    ) -> Result<Arc<dyn PhysicalExpr>> {
        let kind = match buf {
            [0] => LogicKind::And,
            [1] => LogicKind::Or,
            [2] => LogicKind::Coalesce,
            &[3, bucket, buckets] => return Ok(Arc::new(InBucket { keys: inputs.to_vec(), bucket, buckets })),
            _ => return Err(to_datafusion(malformed())),
        };
        let first = inputs.first().ok_or_else(|| to_datafusion(malformed()))?;
        let data_type = first.data_type(context.schema())?;
        Ok(Arc::new(Logic::new(kind, inputs.to_vec(), data_type)))
    }

    fn try_encode_expr(
        &self,
        node: &Arc<dyn PhysicalExpr>,
        buf: &mut Vec<u8>,
        _: &PhysicalExprEncodeCtx<'_>,
    ) -> Result<()> {
        if let Some(test) = node.downcast_ref::<InBucket>() {
            buf.extend([3, test.bucket, test.buckets]);
            return Ok(());
        }
        let Some(logic) = node.downcast_ref::<Logic>() else {
            return datafusion::common::not_impl_err!("{node} inside a fragment");
        };
        buf.push(match logic.kind() {
            LogicKind::And => 0,
            LogicKind::Or => 1,
            LogicKind::Coalesce => 2,
        });
        Ok(())
    }

    fn try_decode_udaf(&self, name: &str, buf: &[u8]) -> Result<Arc<AggregateUDF>> {
        let aggregate = decode_aggregate(buf);
        Ok(aggregate.map_err(|error| to_datafusion(error.with_context(format!("aggregate {name}"))))?.into_udf())
    }

    fn try_encode_udaf(&self, node: &AggregateUDF, buf: &mut Vec<u8>) -> Result<()> {
        if let Some(aggregate) = (node.inner().as_ref() as &dyn std::any::Any).downcast_ref::<PgAggregate>() {
            buf.extend_from_slice(&encode_aggregate(aggregate.spec()).encode_to_vec());
        }
        Ok(())
    }
}

fn malformed() -> SqlError {
    SqlError::internal("fragment is malformed")
}

impl ScanColumn {
    fn to_wire(&self, name: String) -> wire::ScanColumn {
        let mut missing = Vec::new();
        if !self.missing.is_null() {
            encode_payload(&self.missing, &mut missing);
        }
        wire::ScanColumn { name, id: self.id.0.into(), oid: self.oid.0, missing }
    }

    fn from_wire(column: &wire::ScanColumn) -> SqlResult<Self> {
        let id = ColumnId(u16::try_from(column.id).map_err(|_| malformed())?);
        let missing = if column.missing.is_empty() { Datum::Null } else { decode_payload(&column.missing)? };
        Ok(Self { id, oid: Oid(column.oid), missing })
    }

    pub fn to_bytes(&self) -> Bytes {
        self.to_wire(String::new()).encode_to_vec().into()
    }

    pub fn from_bytes(bytes: &[u8]) -> SqlResult<Self> {
        Self::from_wire(&wire::ScanColumn::decode(bytes).map_err(|_| malformed())?)
    }
}

fn encode_scan(spec: &ScanSpec) -> wire::Scan {
    let column = |(name, column): &(String, ScanColumn)| column.to_wire(name.clone());
    let span = |(start, end): &(Vec<u8>, Vec<u8>)| proto::kv::Span {
        start: Bytes::copy_from_slice(start),
        end: Bytes::copy_from_slice(end),
    };
    wire::Scan {
        table: spec.table.clone(),
        columns: spec.columns.iter().map(column).collect(),
        with_key: spec.with_key,
        spans: spec.spans.iter().map(span).collect(),
        limit: spec.limit.map(|limit| limit as u64),
        columnar: spec.columnar,
        remote: spec.remote.clone(),
        read_ahead: spec.read_ahead.iter().filter(|_| spec.columnar).map(|it| it.to_wire(String::new())).collect(),
    }
}

fn decode_scan(buf: &[u8]) -> SqlResult<ScanSpec> {
    let message = wire::Scan::decode(buf).map_err(|_| malformed())?;
    let column = |column: wire::ScanColumn| ScanColumn::from_wire(&column).map(|decoded| (column.name, decoded));
    Ok(ScanSpec {
        table: message.table,
        columns: message.columns.into_iter().map(column).collect::<SqlResult<_>>()?,
        with_key: message.with_key,
        spans: message.spans.into_iter().map(|span| (span.start.to_vec(), span.end.to_vec())).collect(),
        limit: message.limit.map(|limit| limit as usize),
        columnar: message.columnar && message.limit.is_none(),
        read_ahead: message.read_ahead.iter().map(ScanColumn::from_wire).collect::<SqlResult<_>>()?,
        remote: message.remote,
    })
}

fn encode_scalar(function: &PgScalar) -> SqlResult<wire::Scalar> {
    let none = Vec::new;
    let (kind, key, flag, details) = match function.operation() {
        Operation::Call(call) if functions::function_by_key(&call.key()).is_none() => {
            return Err(SqlError::unsupported("a function that no key names inside a fragment"));
        }
        Operation::Call(call) => (ScalarKind::Call, call.key(), false, none()),
        Operation::Cast(context) => (ScalarKind::Cast, String::new(), false, vec![*context as u32]),
        Operation::FlooredQuotient => (ScalarKind::FlooredQuotient, String::new(), false, none()),
        Operation::Key => (ScalarKind::Key, String::new(), false, none()),
        Operation::IsDistinct { equal, negated } => (ScalarKind::IsDistinct, equal.key(), *negated, none()),
        Operation::InList { equal, negated } => (ScalarKind::InList, equal.key(), *negated, none()),
        Operation::Quantified { operator, all } => (ScalarKind::Quantified, operator.key(), *all, none()),
        Operation::Array => (ScalarKind::Array, String::new(), false, none()),
        Operation::Subscript { indexes, slice } => {
            let bits = indexes.iter().map(|at| u32::from(at.lower) | u32::from(at.upper) << 1);
            (ScalarKind::Subscript, String::new(), *slice, bits.collect())
        }
        Operation::Row => (ScalarKind::Row, String::new(), false, none()),
        Operation::Raise(_) => return Err(SqlError::unsupported("an error inside a fragment")),
    };
    Ok(wire::Scalar {
        kind: kind.into(),
        function: key,
        args: wire::types(function.args()),
        result: Some(function.result().into()),
        flag,
        details,
    })
}

fn decode_scalar(buf: &[u8], context: Arc<EvalContext>) -> SqlResult<PgScalar> {
    let message = wire::Scalar::decode(buf).map_err(|_| malformed())?;
    let kind = ScalarKind::try_from(message.kind).map_err(|_| malformed())?;
    let function = || registry::function(&message.function);
    let flag = message.flag;
    let operation = match kind {
        ScalarKind::Call => Operation::Call(function()?),
        ScalarKind::Cast => Operation::Cast(wire::cast_context(message.details.first().copied().unwrap_or(2))),
        ScalarKind::FlooredQuotient => Operation::FlooredQuotient,
        ScalarKind::Key => Operation::Key,
        ScalarKind::IsDistinct => Operation::IsDistinct { equal: function()?, negated: flag },
        ScalarKind::InList => Operation::InList { equal: function()?, negated: flag },
        ScalarKind::Quantified => Operation::Quantified { operator: function()?, all: flag },
        ScalarKind::Array => Operation::Array,
        ScalarKind::Subscript => {
            let kind = |bits: &u32| SubscriptKind { lower: bits & 1 != 0, upper: bits & 2 != 0 };
            Operation::Subscript { indexes: message.details.iter().map(kind).collect(), slice: flag }
        }
        ScalarKind::Row => Operation::Row,
    };
    let args = message.args.into_iter().map(SqlType::from).collect();
    Ok(PgScalar::new(operation, args, message.result.ok_or_else(malformed)?.into(), context))
}

fn encode_aggregate(spec: &AggregateSpec) -> wire::Aggregate {
    let order = spec.order.iter().map(|order| u32::from(order.descending) | u32::from(order.nulls_first) << 1);
    wire::Aggregate {
        function: registry::aggregate_key(spec.function),
        args: wire::types(&spec.args),
        result: Some(spec.result.into()),
        distinct: spec.distinct,
        may_hash: spec.may_hash,
        may_buffer: spec.may_buffer,
        order: order.collect(),
    }
}

fn decode_aggregate(buf: &[u8]) -> SqlResult<PgAggregate> {
    let message = wire::Aggregate::decode(buf).map_err(|_| malformed())?;
    if message.order.len() > message.args.len() {
        return Err(malformed());
    }
    let order = |bits: &u32| CallOrder { descending: bits & 1 != 0, nulls_first: bits & 2 != 0 };
    Ok(PgAggregate::new(AggregateSpec {
        function: registry::aggregate(&message.function)?,
        args: message.args.into_iter().map(SqlType::from).collect(),
        result: message.result.ok_or_else(malformed)?.into(),
        distinct: message.distinct,
        may_hash: message.may_hash,
        may_buffer: message.may_buffer,
        order: message.order.iter().map(order).collect(),
    }))
}
