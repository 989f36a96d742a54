/**
 * Reads all tables of the database server in a container, with the client of its own image. The
 * scripts use only a shell's built-in commands, and find the server by its process.
 */
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { failureOf, runInContainer } from "@/src/adapters/docker/run_in_container.ts";
import type { ServerKind, ServerReport } from "../proof_calls.model.ts";

/** The exit codes of the scripts. 0 says that some table has rows. */
const EXIT = { empty: 10, starting: 11, error: 12 } as const;

/** Prints the server's kind, its process id and its user id. */
const FIND_SERVER = `
for process in /proc/[0-9]*; do
  read -r name <"$process/comm" || continue
  case $name in
    postgres | postmaster) kind=PostgreSQL ;;
    mariadbd | mysqld) kind=MariaDB ;;
    *) continue ;;
  esac
  while read -r key uid rest; do
    [ "$key" = Uid: ] && echo "$kind \${process#/proc/} $uid" && exit
  done <"$process/status"
done 2>/dev/null`;

/** Makes a statement for each table that reads all its values, also those stored apart. */
const POSTGRES_READS = `
SELECT format('SELECT ''has rows'' FROM ONLY %s t HAVING count(pg_column_size(t.*)) > 0;', c.oid::regclass)
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind = 'r' AND c.relpersistence = 'p' AND has_table_privilege(c.oid, 'SELECT')
  AND n.nspname NOT IN ('pg_catalog', 'information_schema')
  AND c.oid NOT IN (SELECT objid FROM pg_depend WHERE deptype = 'e')`;

/** Runs as the server's user. Its files name its port, its socket and the folder of its programs. */
const READ_POSTGRES = `
cd "/proc/$1/cwd" && [ -r postmaster.pid ] && [ -r postmaster.opts ] || exit ${EXIT.starting}
{ read -r x; read -r x; read -r x; read -r PGPORT; read -r PGHOST; read -r x; read -r x; read -r state; } <postmaster.pid
case $state in starting | stopping) exit ${EXIT.starting} ;; esac
read -r server rest <postmaster.opts
[ -r "$POSTGRES_USER_FILE" ] && read -r POSTGRES_USER <"$POSTGRES_USER_FILE"
[ -r "$POSTGRES_PASSWORD_FILE" ] && read -r POSTGRES_PASSWORD <"$POSTGRES_PASSWORD_FILE"
export PGPORT PGHOST="\${PGHOST:-127.0.0.1}" PGDATABASE=template1
export PGPASSWORD="\${POSTGRES_PASSWORD:-$POSTGRESQL_PASSWORD}"
sql() { "\${server%/*}/psql" -XqAtw -v ON_ERROR_STOP=1 -v VERBOSITY=verbose "$@" 2>&1; }
fail() {
  echo "$1" | while read -r line; do
    case $line in *ERROR:* | *FATAL:* | *rror:*) echo "$line"; break ;; esac
  done
  exit ${EXIT.error}
}
for user in $POSTGRES_USER $POSTGRESQL_USERNAME postgres; do
  export PGUSER=$user
  answer=$(sql -c 'SHOW is_superuser') && break
done
case $answer in *on | *off) ;; *) fail "$answer" ;; esac
superuser=$answer
databases=$(sql -c 'SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate') || fail "$databases"
set -f
IFS='
'
code=${EXIT.empty}
for PGDATABASE in $databases; do
  reads=$(sql -c "$2") || fail "$reads"
  answer=$(echo "$reads" | sql) || fail "$answer"
  case $answer in *'has rows'*) code=0 ;; esac
done
case $code$superuser in 0* | *on) exit $code ;; esac
fail 'ERROR: its user may not read all tables'`;

const MARIADB_READS = `
SELECT CONCAT('CHECK TABLE ', name, '; SELECT ''has rows'' FROM ', name, ' LIMIT 1;')
FROM (
  SELECT CONCAT('\`', table_schema, '\`.\`', table_name, '\`') AS name FROM information_schema.tables
  WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')
    AND table_schema NOT IN ('mysql', 'sys', 'performance_schema', 'information_schema')
) AS names`;

/** MySQL reads the same variables and statements. The kernel's list has the listening socket. */
const READ_MARIADB = `
while read -r x x x flags x x x path; do
  case $flags$path in
    *mysqlx*) ;;
    00010000/*mysql* | 00010000/*maria*) socket=$path; break ;;
    00010000/*) socket=$path ;;
  esac
done </proc/net/unix
[ -n "$socket" ] || exit ${EXIT.starting}
client=$(command -v mariadb || command -v mysql) || exit ${EXIT.error}
setting() {
  eval "value=\\\${MARIADB_$1:-\\$MYSQL_$1} file=\\\${MARIADB_$1_FILE:-\\$MYSQL_$1_FILE}"
  [ -r "$file" ] && read -r value <"$file"
  echo "$value"
}
sql() { MYSQL_PWD=$password "$client" --no-defaults -NB -S "$socket" -u "$user" "$@" 2>&1; }
login() { user=$1 password=$2; answer=$(sql -e 'SELECT 1'); }
fail() {
  echo "$1" | while read -r line; do
    case $line in ERROR* | *check?[Ee]rror*) echo "$line"; break ;; esac
  done
  exit ${EXIT.error}
}
login root "$(setting ROOT_PASSWORD)" || login root '' ||
  login "$(setting USER)" "$(setting PASSWORD)" || fail "$answer"
reads=$(sql -e "$2") || fail "$reads"
answer=$(echo "$reads" | sql) || fail "$answer"
case $answer in
  *check?[Ee]rror*) fail "$answer" ;;
  *'has rows'*) exit 0 ;;
esac
exit ${EXIT.empty}`;

const SCRIPTS: Readonly<Record<ServerKind, readonly [script: string, reads: string]>> = {
  PostgreSQL: [READ_POSTGRES, POSTGRES_READS],
  MariaDB: [READ_MARIADB, MARIADB_READS],
};

/** The errors that mean lost or changed files. Any other error leaves the database unread. */
const DAMAGE: Readonly<Record<ServerKind, RegExp>> = {
  PostgreSQL: /\b(XX00\d|58P01|58030):|could not (open|read) (file|block)|invalid page|is missing/,
  MariaDB: /check\s[Ee]rror|^ERROR (1030|1034|1194|1712|1812|1877|1932)\b/,
};
/** A server that has crashed is asked again, so a crash at each read shows in its service. */
const STARTS =
  /starting up|in recovery mode|not yet accepting|closed the connection|Lost connection|gone away/;
/** The exit code of a command whose container has ended. */
const KILLED = 137;

/** Returns undefined if the container runs no such server, or has no shell. */
export async function readServer(
  engine: EngineApi,
  container: string,
  signal: AbortSignal,
): Promise<ServerReport | undefined> {
  const command = ["sh", "-c", FIND_SERVER];
  const { output } = await runInContainer(engine, container, { command }, signal);
  const found = /^(PostgreSQL|MariaDB) (\d+) (\d+)$/m.exec(output);
  if (!found) return undefined;
  const [, , pid, uid] = found;
  const kind = found[1] as ServerKind;
  const [script, reads] = SCRIPTS[kind];
  const failure = await failureOf(engine, container, {
    command: ["sh", "-c", script, "sh", pid!, reads],
    // MariaDB admits root by its socket, and only PostgreSQL's user may enter its folder.
    user: kind === "PostgreSQL" ? uid : "0",
  }, signal);
  if (!failure) return { kind, state: "filled" };
  const { code, output: why } = failure;
  if (code === EXIT.empty) return { kind, state: "empty" };
  if (code === EXIT.starting || code === KILLED || STARTS.test(why)) {
    return { kind, state: "starting" };
  }
  return { kind, state: DAMAGE[kind].test(why) ? "damaged" : "unread", why };
}
