/**
 * Chooses the files of set-aside copies that must stop being hard links of data that goes into use.
 * A write in place would change both, and a copy of all files can take hours and double the data.
 */

/** A file that a set-aside copy shares with the new data, under one or more names. */
export interface SharedFile {
  /** `DEVICE:INODE`. Set-aside copies never change, so several of them can keep one new file. */
  readonly id: string;
  readonly paths: readonly string[];
  readonly bytes: number;
  readonly modifiedAt: number;
  /** A database's files are of use only together, so no later write may reach one. */
  readonly isOfDatabase: boolean;
}

export interface Sharing {
  readonly files: readonly SharedFile[];
  /** Whether the copy is of the last moment before a loss that has not ended. */
  readonly isLastGood: boolean;
}

export interface Amount {
  readonly bytes: number;
  readonly files: number;
}

/** The files in neither list stay shared. */
export interface Separation {
  readonly copied: readonly SharedFile[];
  /** The files of databases that could not be copied. Without them, the copy is not whole. */
  readonly dropped: readonly SharedFile[];
}

/** Joins the names that several copies have for one file. */
export function distinct(files: readonly SharedFile[]): SharedFile[] {
  return [...Map.groupBy(files, ({ id }) => id).values()]
    .map((same) => ({ ...same[0]!, paths: same.flatMap(({ paths }) => paths) }));
}

const bytesOf = (files: readonly SharedFile[]): number =>
  files.reduce((sum, { bytes }) => sum + bytes, 0);

export interface Limits {
  readonly roomBytes: number;
  /** What can be copied without a long wait. */
  readonly quick: Amount;
}

/** Whether all files can be copied, and still leave the app half of the room. */
const fitsWhole = (files: readonly SharedFile[], roomBytes: number): boolean =>
  bytesOf(files) <= roomBytes / 2;

/** The files of all copies if they fit, or else those of the last good ones, or else none. */
function copiedWhole(sharings: readonly Sharing[], roomBytes: number): SharedFile[] {
  const choices = [sharings, sharings.filter(({ isLastGood }) => isLastGood)]
    .map((chosen) => distinct(chosen.flatMap(({ files }) => files)));
  return choices.find((files) => fitsWhole(files, roomBytes)) ?? [];
}

/**
 * The files that are separated before any failover. That takes their room twice, which is worth it
 * only if a failover would wait long for them.
 */
export function separatedEarly(sharings: readonly Sharing[], limits: Limits): SharedFile[] {
  const { roomBytes, quick } = limits;
  const files = copiedWhole(sharings, roomBytes);
  const isQuick = bytesOf(files) <= quick.bytes && files.length <= quick.files;
  return isQuick ? [] : files;
}

/**
 * Returns a separation for each of the `sharings`, of which the earlier ones are served first. They
 * get all their files if those fit, however long that takes.
 */
export function planSeparations(sharings: readonly Sharing[], limits: Limits): Separation[] {
  const whole = copiedWhole(sharings, limits.roomBytes);
  const ids = new Set(whole.map(({ id }) => id));
  const rests = sharings.map((sharing) => ({
    ...sharing,
    files: sharing.files.filter(({ id }) => !ids.has(id)),
  }));
  const plans = planInPart(rests, { ...limits, roomBytes: limits.roomBytes - bytesOf(whole) });
  return plans.map(({ copied, dropped }, i) => ({
    copied: [...sharings[i]!.files.filter(({ id }) => ids.has(id)), ...copied],
    dropped,
  }));
}

/** The databases of a last good copy need only room. All else must be `quick`, because an app waits. */
function planInPart(sharings: readonly Sharing[], { roomBytes, quick }: Limits): Separation[] {
  const left = { room: roomBytes, ...quick };
  const take = (files: readonly SharedFile[], isUrgent: boolean): boolean => {
    const bytes = bytesOf(files);
    // Files that could stay shared leave the app half of the room.
    const isQuick = bytes <= left.bytes && files.length <= left.files &&
      bytes <= left.room - roomBytes / 2;
    if (isUrgent ? bytes > left.room : !isQuick) return false;
    left.room -= bytes;
    if (isUrgent) return true;
    left.bytes -= bytes;
    left.files -= files.length;
    return true;
  };
  const databases = sharings.map(({ files }) => files.filter((file) => file.isOfDatabase));
  const hasRoom = sharings.map(({ isLastGood }, i) => isLastGood && take(databases[i]!, true));
  return sharings.map(({ files, isLastGood }, i) => {
    const database = databases[i]!;
    const keepsDatabase = isLastGood ? hasRoom[i] : take(database, false);
    // The files that were written last are the likeliest to be written again.
    const others = files.filter((file) => !file.isOfDatabase)
      .sort((a, b) => b.modifiedAt - a.modifiedAt)
      .filter((file) => take([file], false));
    return keepsDatabase
      ? { copied: [...database, ...others], dropped: [] }
      : { copied: others, dropped: database };
  });
}
