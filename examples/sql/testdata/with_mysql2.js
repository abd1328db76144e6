// See producer in manual_soak_test.go.
const mysql = require("mysql2/promise");

BLOCK

(async () => {
  const connection = await mysql.createConnection(process.env.PRODUCER);
  await connection.beginTransaction();
  await fire(connection, "order.placed", { id: 1, note: "ü'\"" });
  await connection.commit();
  await connection.beginTransaction();
  await fire(connection, "order.placed", { id: 2 });
  await connection.rollback();
  await connection.beginTransaction();
  await fire(connection, "order.placed", { id: 3 }, new Date(process.argv[2] * 1000));
  await fire(connection, "order.placed", { id: 4 }, new Date("2090-01-06T10:00+01:00"));
  await connection.commit();
  await connection.end();
})();
