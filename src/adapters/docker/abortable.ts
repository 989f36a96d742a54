// These exports must stay available at this path. New code imports them from `src/base`.
export { abortable, pause } from "../../base/abortable.ts";
