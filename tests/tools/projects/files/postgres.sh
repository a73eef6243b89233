#!/bin/bash
# Starts PostgreSQL, with the variables and the folder of first scripts that the official image documents.
set -e
[[ $1 == -* ]] && set -- postgres "$@"
[[ $1 == postgres ]] || exec "$@"
if [[ $(id -u) == 0 ]]; then
    mkdir -p "$PGDATA"
    chown -R postgres:postgres "$PGDATA"
    chmod 700 "$PGDATA"
    exec setpriv --reuid postgres --regid postgres --clear-groups "$0" "$@"
fi

if [[ ! -s $PGDATA/PG_VERSION ]]; then
    user=${POSTGRES_USER:-postgres}
    database=${POSTGRES_DB:-$user}
    method=${POSTGRES_PASSWORD:+md5} # With a password that is stored for SCRAM, md5 means SCRAM.
    initdb --username "$user" --auth trust --pwfile <(echo "${POSTGRES_PASSWORD:-unused}")
    echo "host all all all ${POSTGRES_HOST_AUTH_METHOD:-${method:-trust}}" >>"$PGDATA/pg_hba.conf"
    echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
    pg_ctl -w -o "-c listen_addresses=''" start
    [[ $database == postgres ]] || createdb --username "$user" "$database"
    shopt -s nullglob
    for script in /docker-entrypoint-initdb.d/*.{sh,sql}; do
        case $script in
        *.sh) source "$script" ;;
        *.sql) psql -v ON_ERROR_STOP=1 --username "$user" --dbname "$database" --file "$script" ;;
        esac
    done
    pg_ctl -w -m fast stop
fi
exec "$@"
