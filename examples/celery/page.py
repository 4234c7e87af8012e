from flask import Flask
from markupsafe import escape
from shop import make_report

web = Flask(__name__)


@web.post("/reports")
def start():
    return {"task": make_report.delay("december").id}


@web.get("/reports/<task>")
def show(task):
    report = make_report.AsyncResult(task)
    return f"{report.status}: {escape(report.info)}", {"refresh": "1"}


@web.delete("/reports/<task>")
def cancel(task):
    make_report.AsyncResult(task).revoke(terminate=True)  # also if it is running
    return {}
