FROM python:3.11-slim
WORKDIR /usr/src/app
COPY requirements.txt .
RUN --mount=type=cache,target=/root/.cache/pip pip install -r requirements.txt
COPY . .
USER nobody
EXPOSE 8000
STOPSIGNAL SIGINT
CMD ["flask", "run", "--host", "0.0.0.0", "--port", "8000"]
