/** Converts the store to this version's format. `roles/manager/migrate_store.ts` runs the steps. */
import type { Objects, TableName } from "../../model/objects.ts";
import { FORMAT, neededFormat, OWN_LEVELS, storedFormat } from "../../model/upgrade/format.ts";
import { clusterOf, type View } from "../../model/view.ts";
import type { Transaction } from "../store/transaction.ts";

interface MigrationOf<T extends TableName> {
  /** The migration runs on every store whose format is lower. */
  readonly to: number;
  readonly table: T;
  /**
   * Converts one object of the table, and can change other objects too. The changes must fit into
   * one entry of the log. It is called again until it changes nothing, and once more by a new
   * leader, so it must leave a converted object alone.
   */
  convert(tx: Transaction, object: Objects[T]): void;
}

export type Migration = { readonly [T in TableName]: MigrationOf<T> }[TableName];

export interface MigratingFeature {
  readonly name: string;
  readonly migrations?: readonly Migration[];
}

/** The migrations that the store lacks: by format, and then in the order of the features. */
export function dueMigrations(view: View): Migration[] {
  const features: readonly MigratingFeature[] = view.features;
  return features.flatMap(({ migrations = [] }) => migrations)
    .filter(({ to }) => to > storedFormat(view))
    .sort((a, b) => a.to - b.to);
}

/** The point of no return: an older manager goes out of service before it sees converted data. */
export function beginMigration(tx: Transaction): void {
  const cluster = clusterOf(tx);
  if (!cluster || neededFormat(cluster) === FORMAT) return;
  tx.update("cluster", { ...cluster, Levels: OWN_LEVELS, MigratingFrom: storedFormat(tx) });
}

/** Runs one step of the migration on one object. Returns whether that has changed anything. */
export function convertObject(tx: Transaction, migration: Migration, id: string): boolean {
  const { to, table, convert } = migration as MigrationOf<TableName>;
  const object = tx.get(table, id);
  if (object && to > storedFormat(tx)) convert(tx, object);
  return tx.size > 0;
}

export function endMigration(tx: Transaction): void {
  const cluster = clusterOf(tx);
  if (cluster?.MigratingFrom === undefined) return;
  const { MigratingFrom: _, ...migrated } = cluster;
  tx.update("cluster", migrated);
}
