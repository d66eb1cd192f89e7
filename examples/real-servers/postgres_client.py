"""Registers as the rows of a table. Usage: postgres_client.py SERVER"""

import json
import sys

import psycopg2

STATEMENTS = {
    "get": "SELECT (SELECT v FROM kv WHERE k = %(key)s)",
    "put": "INSERT INTO kv VALUES (%(key)s, %(value)s) ON CONFLICT (k) DO UPDATE SET v = excluded.v",
    "delete": "DELETE FROM kv WHERE k = %(key)s",
}

cursor = None
for line in sys.stdin:
    call = json.loads(line)
    try:
        if cursor is None:
            connection = psycopg2.connect(host=sys.argv[1], user="postgres")
            connection.autocommit = True
            cursor = connection.cursor()
        cursor.execute(STATEMENTS[call["f"]], call)
        result = {"type": "ok", "value": cursor.fetchall()[0][0] if call["f"] == "get" else None}
    except psycopg2.Error as error:
        # Without a connection, nothing was sent. Otherwise a write may still take effect.
        cursor, result = None, {"type": "fail" if cursor is None else "info", "error": str(error)}
    print(json.dumps(result), flush=True)
