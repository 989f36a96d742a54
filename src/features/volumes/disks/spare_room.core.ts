/** The room that fleet leaves for a disk's other users. */

const MAX_SPARE_BYTES = 256 * 1024 * 1024;
const SPARE_PART = 0.02;

/** The room that must stay free on a disk of this size. */
export const spareBytes = (total: number): number =>
  Math.min(MAX_SPARE_BYTES, Math.round(total * SPARE_PART));
