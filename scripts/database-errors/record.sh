#!/bin/sh
# Installs database servers and drivers, and records their errors in fixtures/database-errors/outputs.
# Needs root on Debian 12, micromamba and a build. Usage: record.sh [SERVER [DRIVER...]]
set -eu
cd "$(dirname "$0")/../.."
programs=$PWD/build/database-errors
clients=$PWD/fixtures/database-errors/clients

packages='iproute2 procps postgresql-15 pgbouncer mariadb-server-core mariadb-client-core redis-server haproxy
  python3-psycopg2 python3-psycopg python3-asyncpg python3-pg8000 python3-sqlalchemy python3-django
  python3-pymysql python3-mysqldb python3-aiomysql python3-redis python3-pymongo
  php-cli php-pgsql php-mysql php-redis php-predis php-mongodb php-doctrine-dbal php-illuminate-database
  ruby ruby-pg ruby-mysql2 ruby-redis ruby-mongo ruby-activerecord ruby-sequel
  openjdk-17-jdk-headless libpostgresql-jdbc-java libmariadb-java libmongodb-java libhikaricp-java'
# shellcheck disable=SC2086
if ! dpkg --status $packages >/dev/null 2>&1; then
  # Debian starts each server that it installs, unless this policy refuses.
  if [ ! -e /usr/sbin/policy-rc.d ]; then
    trap 'rm /usr/sbin/policy-rc.d' EXIT
    printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
    chmod +x /usr/sbin/policy-rc.d
  fi
  apt-get -qq update
  DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=600 install --no-install-recommends $packages
fi
[ -x "$programs/mongodb/bin/mongod" ] ||
  micromamba create --quiet --yes --prefix "$programs/mongodb" --override-channels --channel conda-forge mongodb=8
if ! cmp -s "$clients/package.json" "$programs/npm/package.json"; then
  mkdir -p "$programs/npm"
  cp "$clients/package.json" "$programs/npm"
  npm install --prefix "$programs/npm" --ignore-scripts --no-audit --no-fund
fi

# The namespaces have no route out, give every run the same paths, and end all processes with the script.
# shellcheck disable=SC2016
unshare --net --mount --uts --ipc --pid --fork --kill-child --mount-proc sh -euc '
  ip link set lo up
  hostname localhost
  mount -t tmpfs -o mode=1777 tmpfs /srv
  cp -r "$1" /srv/app
  mkdir /srv/app/node_modules /srv/mongodb
  mount --bind "$2/npm/node_modules" /srv/app/node_modules
  mount --bind "$2/mongodb" /srv/mongodb
  shift 2
  node dist/scripts/database-errors/main.js "$@"
' record "$clients" "$programs" "$@"
