"""Lists as the rows of a table. Usage: postgres_transactions.py SERVER LEVEL"""

import json
import sys
from typing import Any

import psycopg2

APPEND = "INSERT INTO lists VALUES (%s, %s) ON CONFLICT (k) DO UPDATE SET v = lists.v || excluded.v"
READ = "SELECT (SELECT v FROM lists WHERE k = %s)"


def transact(connection: Any, steps: list[Any]) -> list[Any]:
    with connection, connection.cursor() as cursor:
        for step in steps:
            if step[0] == "append":
                cursor.execute(APPEND, (step[1], [step[2]]))
            else:
                cursor.execute(READ, (step[1],))
                step[2] = cursor.fetchone()[0]
    return steps


connection = None
for line in sys.stdin:
    try:
        if connection is None:
            connection = psycopg2.connect(host=sys.argv[1], user="postgres")
            connection.set_session(isolation_level=sys.argv[2])
        result = {"type": "ok", "value": transact(connection, json.loads(line)["value"])}
    except psycopg2.extensions.TransactionRollbackError as error:
        result = {"type": "fail", "error": str(error)}
    except psycopg2.Error as error:
        # Without a connection, nothing was sent. Otherwise the transaction may be committed.
        connection, result = None, {"type": "fail" if connection is None else "info", "error": str(error)}
    print(json.dumps(result), flush=True)
