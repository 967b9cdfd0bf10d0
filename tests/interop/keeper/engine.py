"""Runs the ClickHouse engine of chdb-core. Argument: its connection string.

Reads one SQL statement per line, and prints one JSON line for each: {"rows": text} or {"error": text}.
"""

import importlib
import importlib.util
import json
import os
import sys

# "import chdb" starts and stops an engine, after which S3Queue tables cannot be created. Load only the native module.
package = importlib.util.module_from_spec(importlib.util.find_spec("chdb"))
sys.modules["chdb"] = package
os.chdir(package.__path__[0])
database = importlib.import_module("chdb._chdb").connect(sys.argv[1])

for line in sys.stdin:
    try:
        answer = {"rows": str(database.query(line, "TSV")).strip()}
    except RuntimeError as error:
        answer = {"error": str(error)}
    print(json.dumps(answer), flush=True)
