"""Accepts jobs, and says whether they are done."""

from flask import Flask, jsonify
from tasks import render, store

app = Flask(__name__)


@app.post("/jobs/<name>")
def add(name):
    return jsonify(render.delay(name).id)


@app.get("/jobs/<name>")
def is_done(name):
    return jsonify(bool(store.get(name)))
