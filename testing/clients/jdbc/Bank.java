import java.io.StringReader;
import java.math.BigDecimal;
import java.sql.*;
import java.time.*;
import java.util.*;
import org.postgresql.PGConnection;
import org.postgresql.util.PSQLException;

/** A bank: batches, cursors, generated keys, metadata, savepoints, procedures and errors through JDBC. */
public class Bank {
    static Connection open(String options) throws SQLException {
        var env = System.getenv();
        var url = "jdbc:postgresql://%s:%s/%s?user=%s&%s".formatted(env.get("PGHOST"), env.get("PGPORT"), env.get("PGDATABASE"), env.get("PGUSER"), options);
        return DriverManager.getConnection(url);
    }

    static void check(Object expected, Object got) {
        if (!Objects.equals(expected, got)) throw new AssertionError("expected " + expected + ", got " + got);
    }

    static List<String> column(ResultSet rows, String name) throws SQLException {
        var values = new ArrayList<String>();
        while (rows.next()) values.add(rows.getString(name));
        return values;
    }

    public static void main(String[] arguments) throws Exception {
        try (var connection = open("reWriteBatchedInserts=true")) {
            schema(connection);
            batches(connection);
            cursor(connection);
            values(connection);
            errors(connection);
            metadata(connection);
            routines(connection);
        }
        try (var connection = open("preferQueryMode=simple")) { errors(connection); }
        // Binary values from the first execution on.
        try (var connection = open("binaryTransfer=true&prepareThreshold=-1")) { values(connection); }
    }

    static void schema(Connection connection) throws SQLException {
        try (var statement = connection.createStatement()) {
            statement.execute("""
                create table account (id bigserial primary key, owner varchar(40) not null, balance numeric(12,2) default 0 check (balance >= 0),
                    opened date default current_date, tags text[], unique (owner));
                create table booking (account bigint references account on delete cascade, at timestamptz, amount numeric, primary key (account, at));
                comment on column account.owner is 'Who pays';
                create function interest(rate float8) returns numeric language sql as 'select sum(balance) * rate::numeric from account'""");
        }
    }

    static void batches(Connection connection) throws Exception {
        connection.setAutoCommit(false);
        try (var insert = connection.prepareStatement("insert into account (owner, balance) values (?, ?)", Statement.RETURN_GENERATED_KEYS)) {
            for (int n = 0; n < 500; n++) {
                insert.setString(1, "owner " + n);
                insert.setBigDecimal(2, BigDecimal.valueOf(n));
                insert.addBatch();
            }
            check(500, insert.executeBatch().length);
            check(500, column(insert.getGeneratedKeys(), "id").size());
        }
        connection.commit();
        var copy = connection.unwrap(PGConnection.class).getCopyAPI();
        check(2L, copy.copyIn("copy booking from stdin csv", new StringReader("1,2024-01-01 12:00+00,5\n2,2024-01-02 12:00+00,-5\n")));
        connection.commit();
    }

    static void cursor(Connection connection) throws SQLException {
        try (var query = connection.createStatement()) {
            query.setFetchSize(64);
            var rows = query.executeQuery("select balance from account order by id");
            var sum = BigDecimal.ZERO;
            while (rows.next()) sum = sum.add(rows.getBigDecimal(1));
            check(new BigDecimal("124750.00"), sum);
        }
        try (var query = connection.createStatement(ResultSet.TYPE_SCROLL_INSENSITIVE, ResultSet.CONCUR_UPDATABLE)) {
            var rows = query.executeQuery("select id, owner, balance from account where id <= 10 order by id");
            check(true, rows.absolute(3));
            rows.updateString("owner", "Ada");
            rows.updateRow();
            check(true, rows.last());
            rows.deleteRow();
        }
        connection.commit();
        connection.setAutoCommit(true);
    }

    static void values(Connection connection) throws SQLException {
        var at = OffsetDateTime.of(2024, 2, 29, 12, 30, 0, 123456000, ZoneOffset.UTC);
        var uuid = UUID.fromString("00000000-0000-0000-0000-000000000007");
        var sql = "select ?::int4, ?::numeric, ?::timestamptz, ?::date, ?::uuid, ?::bytea, ?::text[], ?::bool, ?::float8, ?::jsonb ->> 'a', ?::text";
        try (var query = connection.prepareStatement(sql)) {
            for (int round = 0; round < 7; round++) { // From the fifth on the driver asks for binary values.
                Object[] values = {7, new BigDecimal("1.50"), at, LocalDate.of(2024, 2, 29), uuid, new byte[] {0, -1}};
                for (int n = 0; n < values.length; n++) query.setObject(n + 1, values[n]);
                query.setArray(7, connection.createArrayOf("text", new String[] {"a,b", null}));
                query.setBoolean(8, true);
                query.setDouble(9, 0.1);
                query.setString(10, "{\"a\": \"b\"}");
                query.setNull(11, Types.VARCHAR);
                var row = query.executeQuery();
                check(true, row.next());
                check(7, row.getInt(1));
                check(values[1], row.getBigDecimal(2));
                check(at, row.getObject(3, OffsetDateTime.class));
                check(values[3], row.getObject(4, LocalDate.class));
                check(uuid, row.getObject(5));
                check(true, Arrays.equals((byte[]) values[5], row.getBytes(6)));
                check(Arrays.asList("a,b", null), Arrays.asList((Object[]) row.getArray(7).getArray()));
                check(true, row.getBoolean(8));
                check(0.1, row.getDouble(9));
                check("b", row.getString(10));
                check(null, row.getString(11));
            }
        }
    }

    static void errors(Connection connection) throws SQLException {
        connection.setAutoCommit(false);
        try (var statement = connection.createStatement()) {
            var before = connection.setSavepoint("before");
            try {
                statement.executeUpdate("update account set balance = -1 where id = 1");
                throw new AssertionError("a negative balance");
            } catch (PSQLException error) {
                check("23514", error.getSQLState());
                check("account_balance_check", error.getServerErrorMessage().getConstraint());
            }
            connection.rollback(before);
            check(1, statement.executeUpdate("update account set balance = 1 where id = 1"));
            connection.commit();
            statement.setQueryTimeout(1);
            try {
                statement.execute("select pg_sleep(20)");
                throw new AssertionError("no timeout");
            } catch (SQLException error) {
                check("57014", error.getSQLState());
            }
            connection.rollback();
        }
        connection.setTransactionIsolation(Connection.TRANSACTION_SERIALIZABLE);
        check(Connection.TRANSACTION_SERIALIZABLE, connection.getTransactionIsolation());
        connection.commit();
        connection.setAutoCommit(true);
    }

    static void metadata(Connection connection) throws SQLException {
        var about = connection.getMetaData();
        check(List.of("account", "booking"), column(about.getTables(null, "public", "%", new String[] {"TABLE"}), "TABLE_NAME"));
        var columns = about.getColumns(null, "public", "account", "%");
        check(true, columns.next());
        check("YES", columns.getString("IS_AUTOINCREMENT"));
        check(true, columns.next());
        check(List.of(40, "Who pays", "NO"), List.of(columns.getInt("COLUMN_SIZE"), columns.getString("REMARKS"), columns.getString("IS_NULLABLE")));
        check(List.of("account", "at"), column(about.getPrimaryKeys(null, null, "booking"), "COLUMN_NAME"));
        check(List.of("booking_account_fkey"), column(about.getImportedKeys(null, null, "booking"), "FK_NAME"));
        check(List.of("booking"), column(about.getExportedKeys(null, null, "account"), "FKTABLE_NAME"));
        check(List.of("account_owner_key", "account_pkey"), column(about.getIndexInfo(null, null, "account", true, false), "INDEX_NAME"));
        check(List.of("public"), column(about.getSchemas(null, "public"), "TABLE_SCHEM"));
        check(List.of("interest"), column(about.getFunctions(null, "public", "%"), "FUNCTION_NAME"));
        check(true, column(about.getTypeInfo(), "TYPE_NAME").contains("jsonb"));
        about.getColumnPrivileges(null, null, "account", "%").close();
        about.getTablePrivileges(null, null, "account").close();
        about.getBestRowIdentifier(null, null, "account", DatabaseMetaData.bestRowSession, true).close();
        about.getProcedureColumns(null, "public", "%", "%").close();
        about.getFunctionColumns(null, "public", "%", "%").close();
        try (var query = connection.prepareStatement("select id, owner, balance from account where id = ?")) {
            var shape = query.getMetaData();
            check(List.of("bigserial", 40, 2), List.of(shape.getColumnTypeName(1), shape.getPrecision(2), shape.getScale(3)));
            check("account", ((org.postgresql.PGResultSetMetaData) shape).getBaseTableName(1));
            check(Types.BIGINT, query.getParameterMetaData().getParameterType(1));
        }
    }

    static void routines(Connection connection) throws SQLException {
        try (var call = connection.prepareCall("{? = call interest(?)}")) {
            call.registerOutParameter(1, Types.NUMERIC);
            call.setDouble(2, 0);
            call.execute();
            check(0, call.getBigDecimal(1).signum());
        }
    }
}
