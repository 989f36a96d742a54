/**
 * The devices, runtimes and emulators that a node reports, so that a task which needs one of them
 * gets a node that has it.
 */
import { type Infer, list, obj, opt, str } from "../json.ts";

/**
 * The devices and runtimes of a node. If a list is absent, fleet does not know what the node has.
 * Tasks can then go to the node, and its engine refuses those that it cannot run.
 */
export const Equipment = obj({
  /** The entries of `/dev` that {@link isListedDevice} accepts. */
  Paths: opt(list(str)),
  /** Names such as `nvidia.com/gpu=0`. */
  CDI: opt(list(str)),
  Runtimes: opt(list(str)),
  /** Architectures that the machine runs through an emulator. */
  Emulated: opt(list(str)),
});
export type Equipment = Infer<typeof Equipment>;

/** Entries that change often, repeat other entries, or exist by the dozen on every machine. */
const UNLISTED =
  /^\/dev\/(block|char|cpu|disk|fd|hugepages|mqueue|pts|shm|(loop|ram|ttyS?|vcs[au]?)\d+)(\/|$)/;
/** As deep as `/dev/bus/usb/001/002`. */
const PLAIN_PATH = /^\/dev(\/\w[\w.:+@-]*){1,4}$/;

/** Whether a node that has this path reports it. */
export const isListedDevice = (path: string): boolean =>
  PLAIN_PATH.test(path) && !UNLISTED.test(path);

/** Whether `text` names a device of the Container Device Interface, such as `nvidia.com/gpu=0`. */
export const isCdiName = (text: string): boolean => /^[a-z][\w.-]*\/[\w.-]+=[\w.:-]+$/i.test(text);
