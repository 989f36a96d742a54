import type { Logger } from "../../base/log.ts";

/** Where a damaged file is set aside. Only the newest one of each name is kept. */
export const damagedPath = (path: string): string => `${path}.damaged`;

/** A rebuilt file needs no action, but the disk that damaged it may damage people's data too. */
export function reportRebuilt(path: string, logger: Logger): void {
  logger.faults?.note("file-rebuilt", path);
  logger.log("warn", `${path} was damaged, and has been rebuilt`);
}
