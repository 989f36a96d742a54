/**
 * The app `bank` keeps the same books in PostgreSQL, MariaDB and SQLite with both of its journals.
 * Every transaction leaves the sum of all balances at 0, so a mix of two moments shows.
 */
import { TOOLS_IMAGE } from "../home_server/images.ts";
import { MARIADB_IMAGE } from "../mariadb_image.ts";
import { POSTGRES_IMAGE } from "../postgres_image.ts";

export interface BankDatabase {
  /** The key of its service. */
  readonly name: string;
  readonly service: object;
  /** A program of its image that sends SQL to the server, and ends at the first error. */
  readonly client: readonly string[];
  /** Makes the server write its changed pages to its main files. */
  readonly checkpoint: string;
  /** The database's own check, as a script for its container, and the output if all is sound. */
  readonly check: readonly [script: string, output: string];
}

const ALWAYS = { restart: "always", init: true };

const START_POSTGRES = `set -e
[ -e /data/db/PG_VERSION ] || /pg/initdb -D /data/db -A trust --no-locale --no-sync --data-checksums
exec /pg/postgres -D /data/db -k /tmp`;

const POSTGRES: BankDatabase = {
  name: "postgres",
  service: {
    ...ALWAYS,
    image: POSTGRES_IMAGE,
    user: "999",
    command: ["sh", "-c", START_POSTGRES],
    stop_signal: "SIGINT",
    volumes: ["postgres:/data"],
  },
  client: ["/pg/psql", "-XqtA", "-v", "ON_ERROR_STOP=1", "-h", "127.0.0.1", "-U", "postgres"],
  checkpoint: "CHECKPOINT;",
  check: ["/pg/pg_amcheck -h /tmp --install-missing --heapallindexed --parent-check postgres", ""],
};

const START_MARIADB = `set -e
options="--no-defaults --datadir=/data/db --innodb-log-file-size=16M"
if [ ! -e /data/db/bank ]; then
  mariadb-install-db $$options --basedir=/usr --force --skip-test-db
  mkdir /data/db/bank
fi
exec mariadbd $$options --socket=/tmp/socket --pid-file=/tmp/pid --skip-grant-tables`;
const MARIADB_CLIENT = ["/usr/bin/mariadb", "--no-defaults", "-NBn", "-S", "/tmp/socket", "bank"];

const MARIADB: BankDatabase = {
  name: "mariadb",
  service: {
    ...ALWAYS,
    image: MARIADB_IMAGE,
    user: "999",
    command: ["sh", "-c", START_MARIADB],
    volumes: ["mariadb:/data"],
  },
  client: MARIADB_CLIENT,
  checkpoint: "FLUSH TABLES entries FOR EXPORT; UNLOCK TABLES;",
  check: [
    `${MARIADB_CLIENT.join(" ")} -e 'CHECK TABLE accounts, entries EXTENDED'`,
    "bank.accounts\tcheck\tstatus\tOK\nbank.entries\tcheck\tstatus\tOK\n",
  ],
};

/** Each connection gets a process in the container, so that a freeze stops its writes. */
function sqlite(journal: "delete" | "wal"): BankDatabase {
  const name = `sqlite-${journal}`;
  const script = `set -e
sqlite3 /data/bank.db 'PRAGMA journal_mode = ${journal}'
exec nc -ll -p 7000 -e sh -c 'exec sqlite3 -bail -cmd ".timeout 50000" /data/bank.db 2>&1'`;
  return {
    name,
    service: {
      ...ALWAYS,
      image: TOOLS_IMAGE,
      command: ["sh", "-c", script],
      volumes: [`./${name}:/data`],
    },
    client: ["/bin/nc", "127.0.0.1", "7000"],
    checkpoint: "PRAGMA wal_checkpoint;",
    check: ["sqlite3 /data/bank.db 'PRAGMA integrity_check'", "ok\n"],
  };
}

export const BANK: readonly BankDatabase[] = [POSTGRES, MARIADB, sqlite("delete"), sqlite("wal")];

export const BANK_PROJECT = {
  services: Object.fromEntries(BANK.map(({ name, service }) => [name, service])),
  volumes: { postgres: {}, mariadb: {} },
};

/** With their fillers they take about 10 MiB, of which a few pages change at a time. */
const ACCOUNTS = 10_000;
const FILLER = "x".repeat(900);
/** Transfers use the lower half of the accounts and shuffles the upper, so they cannot deadlock. */
const HALF = ACCOUNTS / 2;
const SHUFFLED_ACCOUNTS = 20;

const DIGITS = Array.from({ length: 10 }, (_, digit) => `SELECT ${digit} AS n`).join(" UNION ");
export const SCHEMA = `
CREATE TABLE accounts (id integer PRIMARY KEY, balance integer, filler text);
CREATE INDEX by_balance ON accounts (balance);
CREATE TABLE entries (id integer PRIMARY KEY);
INSERT INTO accounts SELECT a.n * 1000 + b.n * 100 + c.n * 10 + d.n, 0, '${FILLER}'
  FROM (${DIGITS}) a, (${DIGITS}) b, (${DIGITS}) c, (${DIGITS}) d;`;

/** Spreads consecutive numbers over `count` places. */
const scatter = (number: number, count: number): number => number * 7_919 % count;

/** Moves one unit to the account 0, and records that as the entry `id`. */
export const transfer = (id: number): string =>
  `BEGIN;
UPDATE accounts SET balance = balance - 1 WHERE id = ${1 + scatter(id, HALF - 1)};
UPDATE accounts SET balance = balance + 1 WHERE id = 0;
INSERT INTO entries VALUES (${id});
COMMIT;`;

/** Moves units between accounts that are far apart, in one statement. */
export function shuffle(round: number): string {
  const distance = HALF / SHUFFLED_ACCOUNTS;
  const first = HALF + scatter(round, distance);
  const ids = Array.from({ length: SHUFFLED_ACCOUNTS }, (_, index) => first + index * distance);
  return `UPDATE accounts SET balance = balance + CASE WHEN id < ${1.5 * HALF} THEN 1 ELSE -1 END
WHERE id IN (${ids.join(", ")});`;
}

/** Answers with the number of entries. */
export const ENTRIES = "SELECT count(*) FROM entries;";

/** Answers with one line for each broken rule. */
export const BROKEN_RULES = `
SELECT 'accounts are missing' WHERE (SELECT count(*) FROM accounts) <> ${ACCOUNTS};
SELECT 'the balances do not add up' WHERE (SELECT sum(balance) FROM accounts) <> 0;
SELECT 'the entries have a gap' WHERE (SELECT count(*) - max(id) FROM entries) <> 0;
SELECT 'a transfer is there in part'
  WHERE (SELECT balance FROM accounts WHERE id = 0) <> (SELECT count(*) FROM entries);`;
