"""Keeps notes in PostgreSQL, over persistent connections."""

import os

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import JsonResponse
from django.urls import path

database = {
    "ENGINE": "django.db.backends.postgresql",
    "HOST": "db",
    "USER": "postgres",
    "NAME": "postgres",
    "CONN_MAX_AGE": 600,
    "CONN_HEALTH_CHECKS": os.environ["VARIANT"] == "fixed",
}
settings.configure(
    ROOT_URLCONF=__name__,
    ALLOWED_HOSTS=["*"],
    SECRET_KEY="example",
    LOGGING_CONFIG=None,
    DATABASES={"default": database},
)


def notes(request, name):
    with connection.cursor() as cursor:
        if request.method == "POST":
            cursor.execute("CREATE TABLE IF NOT EXISTS notes (name text)")
            cursor.execute("INSERT INTO notes VALUES (%s)", [name])
        cursor.execute("SELECT name FROM notes WHERE name = %s", [name])
        return JsonResponse([row[0] for row in cursor.fetchall()], safe=False)


urlpatterns = [path("notes/<name>", notes)]
app = get_wsgi_application()
