//! PostgreSQL's scalar functions, operators, casts and constructors as one kind of DataFusion function.
//!
//! A [`PgScalar`] is an [`Operation`] with the types of its arguments and result and the statement's [`EvalContext`].
//! It evaluates row by row over datums, except for operations with a kernel. Types are exact: nothing here converts
//! arguments, the lowering has inserted every cast.
//!
//! Does not: evaluate subqueries or set-returning functions.

mod array;
mod decimal_kernels;
mod kernels;
mod like;
mod literal;
mod numeric_kernels;
mod operation;
mod unary;
mod value_set;

use std::{
    hash::{Hash, Hasher},
    sync::{Arc, OnceLock},
};

use arrow::{
    array::{ArrayRef, UInt16Array, UInt32Array},
    compute::take,
    datatypes::DataType,
};
use datafusion::{
    common::{Result, ScalarValue},
    logical_expr::{ColumnarValue, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility},
};
use types::{Datum, SqlType};

pub use self::{
    literal::{scalar_to_datum, scalar_value},
    operation::{Operation, SubscriptKind},
    value_set::is_hashed_membership,
};
use crate::{
    builder::ColumnBuilder, column::Column, dictionary::encode_rows, error::to_datafusion, keys, types::arrow_type,
};

/// Rows from which it pays to look for equal arguments.
const MEMOIZED_ROWS_MIN: usize = 64;
/// Bytes of a result up to which it is copied to all rows with its argument.
const MEMOIZED_BYTES_MAX: usize = 4096;

/// A scalar operation as a DataFusion function.
#[derive(Debug)]
pub struct PgScalar {
    operation: Operation,
    args: Vec<SqlType>,
    result: SqlType,
    context: Arc<functions::EvalContext>,
    name: String,
    return_type: DataType,
    signature: Signature,
    kernel: Option<kernels::Kernel>,
    /// Of the first array that ANY or ALL was given.
    set: OnceLock<Option<value_set::ValueSet>>,
}

impl PgScalar {
    /// The function for an operation over arguments of these types.
    pub fn new(
        operation: Operation,
        args: Vec<SqlType>,
        result: SqlType,
        context: Arc<functions::EvalContext>,
    ) -> Self {
        let volatility = match operation.volatility() {
            catalog::Volatility::Immutable => Volatility::Immutable,
            catalog::Volatility::Stable => Volatility::Stable,
            catalog::Volatility::Volatile => Volatility::Volatile,
        };
        let return_type = match operation {
            Operation::Key => keys::key_type(result.oid),
            _ => arrow_type(result.oid),
        };
        Self {
            name: operation.name(&args, result),
            kernel: kernels::find(&operation, &args, result),
            signature: Signature::user_defined(volatility),
            set: OnceLock::new(),
            operation,
            args,
            result,
            context,
            return_type,
        }
    }

    /// The same as a shared DataFusion function.
    pub fn into_udf(self) -> Arc<ScalarUDF> {
        Arc::new(ScalarUDF::new_from_impl(self))
    }

    /// What it computes.
    pub fn operation(&self) -> &Operation {
        &self.operation
    }

    /// Types of its arguments.
    pub fn args(&self) -> &[SqlType] {
        &self.args
    }

    /// Type of its result; for a key the type of the argument.
    pub fn result(&self) -> SqlType {
        self.result
    }

    fn evaluate(&self, args: &[ColumnarValue], rows: usize) -> Result<ColumnarValue> {
        if let Some(kernel) = self.kernel
            && let Some(value) = kernel(args)
        {
            return value;
        }
        let array = self.by_set(args).or_else(|| self.by_column(args));
        if let Some(array) = array.map(Ok).or_else(|| self.memoized(args, rows)) {
            return array.map(ColumnarValue::Array);
        }
        self.by_row(args, rows)
    }

    fn by_set(&self, args: &[ColumnarValue]) -> Option<ArrayRef> {
        let Operation::Quantified { operator, all } = self.operation else { return None };
        let [ColumnarValue::Array(values), ColumnarValue::Scalar(ScalarValue::Binary(Some(array)))] = args else {
            return None;
        };
        let set = self.set.get_or_init(|| {
            is_hashed_membership(operator, all).then(|| value_set::ValueSet::of(array, operator.args[1]))?
        });
        set.as_ref().filter(|set| set.encoded == *array)?.test(values, all)
    }

    /// Evaluates a function that is specialized to its constants, over its one column.
    fn by_column(&self, args: &[ColumnarValue]) -> Option<ArrayRef> {
        let mut columns = args.iter().filter_map(array_of);
        let (Operation::Call(function), Some(column), None) = (&self.operation, columns.next(), columns.next()) else {
            return None;
        };
        let constants = args.iter().zip(&self.args).map(|(arg, sql_type)| match arg {
            ColumnarValue::Scalar(value) => scalar_to_datum(sql_type.oid, value).map(Some).ok(),
            ColumnarValue::Array(_) => Some(None),
        });
        let constants: Vec<Option<Datum>> = constants.collect::<Option<_>>()?;
        unary::apply(&functions::specialize(function, &constants, &self.context)?, column, self.result.oid)
    }

    /// Evaluates once for each distinct row of arguments, if there are few.
    fn memoized(&self, args: &[ColumnarValue], rows: usize) -> Option<Result<ArrayRef>> {
        if rows < MEMOIZED_ROWS_MIN || self.operation.volatility() == catalog::Volatility::Volatile {
            return None;
        }
        let (firsts, codes) = encode_rows(&Vec::from_iter(args.iter().filter_map(array_of)))?;
        let (distinct, firsts) = (firsts.len(), UInt32Array::from(firsts));
        let of_firsts = |arg: &ColumnarValue| match array_of(arg) {
            Some(column) => take(column, &firsts, None).ok().map(ColumnarValue::Array),
            None => Some(arg.clone()),
        };
        let args: Vec<ColumnarValue> = args.iter().map(of_firsts).collect::<Option<_>>()?;
        match self.rows_of(&args, distinct) {
            // Row by row, the size of the column is checked as it grows.
            Ok(results) if results.get_buffer_memory_size() / distinct > MEMOIZED_BYTES_MAX => None,
            Ok(results) => take(&results, &UInt16Array::from(codes), None).ok().map(Ok),
            Err(error) => Some(Err(error)),
        }
    }

    /// Evaluates row by row.
    fn by_row(&self, args: &[ColumnarValue], rows: usize) -> Result<ColumnarValue> {
        if self.operation.volatility() != catalog::Volatility::Volatile
            && args.iter().all(|arg| matches!(arg, ColumnarValue::Scalar(_)))
        {
            let array = self.rows_of(args, 1)?;
            return Ok(ColumnarValue::Scalar(ScalarValue::try_from_array(&array, 0)?));
        }
        Ok(ColumnarValue::Array(self.rows_of(args, rows)?))
    }

    fn rows_of(&self, args: &[ColumnarValue], rows: usize) -> Result<ArrayRef> {
        let mut row = vec![Datum::Null; args.len()];
        let mut columns = Vec::with_capacity(args.len());
        for (at, (arg, sql_type)) in args.iter().zip(&self.args).enumerate() {
            match arg {
                ColumnarValue::Array(array) => {
                    columns.push((at, Column::new(sql_type.oid, array.as_ref()).map_err(to_datafusion)?));
                }
                ColumnarValue::Scalar(value) => {
                    row[at] = scalar_to_datum(sql_type.oid, value).map_err(to_datafusion)?
                }
            }
        }
        let strict = self.operation.is_strict();
        let constant_null =
            strict && args.iter().zip(&row).any(|(arg, v)| matches!(arg, ColumnarValue::Scalar(_)) && v.is_null());
        let mut builder = ColumnBuilder::new(self.result.oid, rows);
        for at in 0..rows {
            if constant_null || (strict && columns.iter().any(|(_, column)| column.is_null(at))) {
                builder.append_null();
                continue;
            }
            types::interrupt::check().map_err(to_datafusion)?;
            for (place, column) in &columns {
                row[*place] = column.datum(at).map_err(to_datafusion)?;
            }
            let value = self.operation.eval(&self.context, &self.args, &row, self.result).map_err(to_datafusion)?;
            builder.append(&value).map_err(to_datafusion)?;
        }
        Ok(builder.finish())
    }
}

fn array_of(arg: &ColumnarValue) -> Option<&ArrayRef> {
    if let ColumnarValue::Array(array) = arg { Some(array) } else { None }
}

/// Functions are equal when they compute the same under the same context.
impl PartialEq for PgScalar {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
            && self.operation == other.operation
            && self.args == other.args
            && self.result == other.result
    }
}

impl Eq for PgScalar {}

impl Hash for PgScalar {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.name.hash(state);
        self.args.hash(state);
        self.result.hash(state);
    }
}

impl ScalarUDFImpl for PgScalar {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(self.return_type.clone())
    }

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        Ok(types.to_vec())
    }

    fn is_strict(&self) -> bool {
        self.operation.is_strict()
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        if let Operation::Key = self.operation {
            return keys::key_column(self.result.oid, &args.args[0]);
        }
        // CASE evaluates a branch for a batch without rows, and a call on constants must not fail for that.
        if args.number_rows == 0 {
            return Ok(ColumnarValue::Array(arrow::array::new_empty_array(args.return_field.data_type())));
        }
        types::interrupt::catching(|| Ok(self.evaluate(&args.args, args.number_rows))).map_err(to_datafusion)?
    }
}
