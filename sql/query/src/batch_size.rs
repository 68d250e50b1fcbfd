//! How many rows a query's batches have.
//!
//! An expression is computed for a whole batch at once, so a query that makes wide values, by `repeat` or from a long constant,
//! gets smaller batches. Stored values need no such care: a shard ends a batch by its bytes.

use optimizer::{expr::rewrite_rel, ir::Rel};
use plan::{Expr, walk::children};
use types::Datum;

/// Rows in a batch: DataFusion's own choice, small enough for the cache and large enough to forget its overhead.
pub(crate) const BATCH_ROWS: usize = 8192;

/// Bytes that one computed column of a batch should not exceed.
const COLUMN_BYTES: usize = 2 << 20;

/// Taken for a length that is computed for each row.
const UNKNOWN_LENGTH: usize = 16 << 10;

/// Rows in the batches of a query. Takes the relation to change only to share the walk.
pub(crate) fn batch_rows(rel: &mut Rel) -> usize {
    let mut widest = 1;
    rewrite_rel(rel, 0, &mut |expr, _| {
        let own = width(expr, &mut widest);
        widest = widest.max(own);
    });
    (COLUMN_BYTES / widest).clamp(1, BATCH_ROWS)
}

/// Estimated bytes of an expression's value, beside those of the columns in it. Notes the `widest` that is computed on the way.
fn width(expr: &Expr, widest: &mut usize) -> usize {
    if let Expr::Constant { value, .. } = expr {
        return value.heap_bytes();
    }
    let operands = children(expr).into_iter().map(|operand| width(operand, widest));
    let operands = match expr {
        Expr::Case { .. } | Expr::Coalesce { .. } => operands.max().unwrap_or(0),
        _ => operands.fold(0, usize::saturating_add),
    };
    let own = match expr {
        Expr::Call { function, args, .. } if args.len() > 1 && function.name == "repeat" => {
            operands.max(1).saturating_mul(length(&args[1]))
        }
        Expr::Call { function, args, .. }
            if args.len() > 1 && matches!(function.name, "lpad" | "rpad" | "array_fill") =>
        {
            length(&args[1])
        }
        _ if expr.sql_type().oid.type_info().is_some_and(|info| info.length > 0) => 0,
        _ => operands,
    };
    *widest = own.max(*widest);
    own
}

/// The length that an argument asks for.
fn length(expr: &Expr) -> usize {
    match expr {
        Expr::Constant { value: Datum::Int4(length), .. } => usize::try_from(*length).unwrap_or(0),
        // One unknown dimension counts like an unknown length of text.
        Expr::Array { elements, .. } if elements.len() > 1 || matches!(elements[..], [Expr::Constant { .. }]) => {
            elements.iter().map(length).fold(size_of::<Datum>(), usize::saturating_mul)
        }
        _ => UNKNOWN_LENGTH,
    }
}
