const MINUTE_MS = 60_000;

export interface FaultRule {
  /** A fault is listed once it has repeated for this long. */
  readonly afterMs: number;
  /** A fault ends by itself after this time without a failure. */
  readonly forMs: number;
  /** Set if the fault is an error. The others are warnings. */
  readonly isError?: true;
  /** The heading of the problem, for the faults that people meet most. */
  readonly title?: string;
  /** The subject of both texts is the node. */
  readonly sentence: string;
  readonly wayOut: string;
}

/** For work that is tried again at least once a minute. */
const RETRIED = { afterMs: 2 * MINUTE_MS, forMs: 1.5 * MINUTE_MS };
/** For a failure that may not repeat. */
const EVENT = { afterMs: 0, forMs: 120 * MINUTE_MS };
/** For a state that lasts until `end` is called or the agent restarts. */
const LASTING = { afterMs: 0, forMs: Infinity };
/** The pauses between attempts to renew a certificate grow. */
const RENEWAL = { ...EVENT, afterMs: 5 * MINUTE_MS };

const RESTART_ENGINE =
  "if this lasts, run systemctl restart docker, which restarts its containers unless live-restore is set";

/** With these faults, a node has no session until its engine answers again. */
export const ENGINE_GONE = ["engine-frozen", "engine-stopped"] as const;
export type EngineGone = typeof ENGINE_GONE[number];

/** The keys are kinds in the list of problems, and are never renamed. */
export const FAULT_KINDS = {
  "engine-silent": {
    ...RETRIED,
    sentence: "its Docker Engine does not answer",
    wayOut: "start it: systemctl start docker",
  },
  "engine-stopped": {
    ...LASTING,
    sentence: "its Docker Engine is stopped",
    wayOut: "start it on that machine: systemctl start docker",
  },
  "engine-frozen": {
    ...LASTING,
    sentence: "its Docker Engine is frozen: it takes requests and answers none",
    wayOut: RESTART_ENGINE,
  },
  "engine-half-frozen": {
    ...LASTING,
    sentence:
      "its Docker Engine is half frozen: it answers, but docker info or docker network ls hangs",
    wayOut: RESTART_ENGINE,
  },
  "container-frozen": {
    ...RETRIED,
    sentence: "a container stays frozen after a copy or backup",
    wayOut: "check its Docker Engine: journalctl -u docker",
  },
  "container-stuck": {
    ...RETRIED,
    sentence: "a container cannot be stopped or removed",
    wayOut: "check its Docker Engine: journalctl -u docker",
  },
  "container-copied": {
    ...EVENT,
    sentence: "another program started a copy of a task's container, which fleet has stopped",
    wayOut: "update services with fleet up, and not with Watchtower or Portainer's Recreate",
  },
  "task-stuck": {
    ...RETRIED,
    sentence: "a step of a task fails again and again",
    wayOut: "look at its agent's log: journalctl -u fleet",
  },
  "second-writer": {
    ...LASTING,
    sentence: "a container outside fleet writes to the data of a task, which can damage it",
    wayOut: "stop that container with docker stop; until then, the task cannot start again",
  },
  "folder-replaced": {
    ...LASTING,
    sentence:
      "a container writes to a folder that its path no longer leads to, so its next start lacks those writes",
    wayOut: "undo the mount or mv of that path, or restart the service to go on without them",
  },
  "newer-state": {
    ...LASTING,
    isError: true,
    sentence:
      "the managers were put back in time, so it keeps its newer containers and takes no changes",
    wayOut:
      "put the managers' newest disk back, or deploy each named service as the node has it (fleet up -d); to go on with the managers' state although it differs, which can start an old image on migrated data, run on a manager: fleet init --force-new-cluster",
  },
  "container-unchecked": {
    ...RETRIED,
    sentence: "a standalone container on an overlay network cannot be checked",
    wayOut: "check its Docker Engine: journalctl -u docker",
  },
  "container-network": {
    ...RETRIED,
    sentence: "the network devices of its containers are not fully set up",
    wayOut: "mend that cause; its agent tries again by itself",
  },
  "file-kept": {
    ...EVENT,
    sentence: "a file of a project was changed on the node, so a deployment did not replace it",
    wayOut: "to get the project's file, delete the node's and restart its service",
  },
  "sqlite-log-unfit": {
    ...EVENT,
    sentence: "an SQLite file has changed since its container crashed, so its log was set aside",
    wayOut:
      "if the file has the same content as before, stop the service, put the log beside the file, and open the file once with sqlite3",
  },
  "file-missing": {
    ...EVENT,
    sentence: "a file of a project was missing at the start of its service",
    wayOut:
      "bring the file back and restart the service, or run fleet up in the project's new folder",
  },
  "image-uncopied": {
    afterMs: 2 * MINUTE_MS,
    forMs: 3 * MINUTE_MS,
    sentence: "it cannot store the spare copy of an image on a node",
    wayOut: "check the free space of that node: fleet stats",
  },
  "image-copy-unused": {
    ...EVENT,
    sentence: "the cluster's copy of an image failed, so its tasks depend on the image's registry",
    wayOut: "look at its agent's log: journalctl -u fleet",
  },
  "image-unstored": {
    afterMs: MINUTE_MS,
    forMs: Infinity,
    sentence: "it cannot store an image in the cluster, so only its Docker Engine has that image",
    wayOut: "make room on its disk, or look at its agent's log: journalctl -u fleet",
  },
  "state-unstored": {
    ...RETRIED,
    sentence: "its agent cannot store its state",
    wayOut: "free space on its disk, or mend the disk",
  },
  "snapshot-failed": {
    ...EVENT,
    sentence: "a snapshot of the cluster failed, so its log grows",
    wayOut: "free space on its disk, or mend the disk",
  },
  "manager-behind": {
    ...RETRIED,
    sentence: "as the leader, it cannot send the cluster's state to a manager that is behind",
    wayOut: "keep the other managers running, and check the path to that one on TCP 2377",
  },
  "disk-low": {
    ...LASTING,
    title: "A disk is filling up",
    sentence: "a disk is filling up",
    wayOut: "free space there, or enlarge the disk; to see what fills it: fleet stats",
  },
  "disk-full": {
    ...LASTING,
    title: "A disk is nearly full",
    sentence: "a disk is nearly full",
    wayOut: "free space there now, before databases fail; to see what fills it: fleet stats",
  },
  "mount-silent": {
    ...LASTING,
    title: "A mount does not answer",
    sentence: "a mount does not answer, so the apps, updates and backups that use it cannot work",
    wayOut: "check the server of that mount, and the network to it",
  },
  "disk-damage": {
    ...EVENT,
    sentence: "a file of an image was damaged on its disk",
    wayOut: "check the disk: dmesg",
  },
  "file-rebuilt": {
    ...EVENT,
    sentence: "a file of its agent was damaged, and has been rebuilt",
    wayOut: "check the disk: dmesg",
  },
  "swap-unfinished": {
    ...LASTING,
    sentence: "an interrupted move or restore cannot put its data in place",
    wayOut: "free space on its disk, or mend the disk",
  },
  "old-data-stays": {
    ...EVENT,
    sentence: "old data of volumes was not deleted",
    wayOut: "free space on its disk, or mend the disk",
  },
  "volumes-unlisted": {
    ...RETRIED,
    sentence: "as the leader, it gets no list of a node's volumes",
    wayOut: "check the Docker Engine and the disks of that node",
  },
  "lease-unread": {
    ...EVENT,
    sentence: "a stored lease on data was not resumed",
    wayOut: "free space on its disk, or mend the disk",
  },
  "keys-unsealed": {
    ...RETRIED,
    sentence: "autolock does not protect its keys yet",
    wayOut: "free space on its disk, and upgrade all managers",
  },
  "data-key-old": {
    ...LASTING,
    sentence: "its data key was not replaced",
    wayOut: "free space on its disk, or mend the disk, then restart its agent",
  },
  "certificate-unrenewed": {
    ...RENEWAL,
    sentence: "its certificate is not renewed",
    wayOut: "check its clock and disk, and the external CA if there is one",
  },
  "certificate-unused": {
    ...LASTING,
    sentence: "its new certificate cannot be used",
    wayOut: "restart its agent: systemctl restart fleet",
  },
  "authorities-unread": {
    ...LASTING,
    sentence: "the machine's certificate authorities are not trusted",
    wayOut: "make them readable, then restart its agent: systemctl restart fleet",
  },
  "settings-unread": {
    ...LASTING,
    sentence: "its settings or certificates were not reloaded",
    wayOut: "correct what journalctl -u fleet names, then: systemctl reload fleet",
  },
  "dashboard-unserved": {
    ...LASTING,
    sentence: "it cannot serve the dashboard",
    wayOut: "free the port, or choose another one: fleet ui enable --port",
  },
  "unit-outdated": {
    ...LASTING,
    sentence: "its systemd unit forbids restoring volumes",
    wayOut:
      "remove RestrictSUIDSGID from the unit, then restart its agent: systemctl restart fleet",
  },
  "shutdown-unordered": {
    ...LASTING,
    sentence: "a shutdown can stop its VPN or its disks before the last copy of its data",
    wayOut: "make /etc/systemd/system writable, then restart its agent: systemctl restart fleet",
  },
  "agent-part-ended": {
    ...LASTING,
    sentence: "a part of its agent has ended",
    wayOut: "restart its agent: systemctl restart fleet",
  },
  "agent-bug": {
    ...EVENT,
    sentence: "its agent had an unhandled failure",
    wayOut: "report this as a bug, with the log: journalctl -u fleet",
  },
  "leader-fails": {
    ...RETRIED,
    sentence: "its work as the leader fails again and again",
    wayOut: "report this as a bug, with the log: journalctl -u fleet",
  },
  "second-cluster": {
    ...RETRIED,
    afterMs: 0,
    isError: true,
    sentence: "a former manager runs a second cluster, so apps may run twice, each on its own data",
    wayOut:
      "choose the cluster whose data counts; on each machine of the other one, run fleet leave --force, which deletes no data, and join again",
  },
  "roles-unsettled": {
    ...RETRIED,
    sentence: "as the leader, it cannot finish a promotion or demotion",
    wayOut: "start all managers, or undo the change of role",
  },
  "description-cut": {
    ...LASTING,
    sentence: "its description is too long for the managers, so a part is left out",
    wayOut:
      "remove labels or plugins from its Docker Engine, or networks and devices from the machine",
  },
  "report-refused": {
    ...EVENT,
    sentence: "it has refused a report of a node",
    wayOut: "look at its agent's log: journalctl -u fleet",
  },
  "foreign-claim": {
    ...EVENT,
    sentence: "it refused a node that claimed the container of another task",
    wayOut: "if that node is no longer yours, remove it: fleet node rm --force",
  },
  "subnet-changed": {
    ...EVENT,
    sentence:
      "as the leader, it gave a network another subnet, because a task's node uses the old one",
    wayOut: "if an app trusts the old subnet, give it the new one from fleet network inspect NAME",
  },
  "addresses-low": {
    afterMs: 0,
    forMs: 5 * MINUTE_MS,
    sentence: "as the leader, it found a network nearly out of addresses",
    wayOut: "fleet network renumber NETWORK enlarges it",
  },
  "wireguard-down": {
    ...LASTING,
    sentence: "its WireGuard tunnel does not work",
    wayOut: "mend that cause; its agent tries again by itself",
  },
  "socket-lost": {
    ...EVENT,
    sentence: "a task lost docker.sock when the agent restarted",
    wayOut: "restart that service: fleet restart",
  },
  "hook-failed": {
    ...EVENT,
    sentence: "a task was stopped although its pre_stop hook failed",
    wayOut: "correct the hook; the reason is in its agent's log: journalctl -u fleet",
  },
  "backup-unstarted": {
    ...RETRIED,
    sentence: "as the leader, it cannot begin a scheduled backup",
    wayOut: "mend that cause; its agent tries again by itself",
  },
  "state-unsaved": {
    ...RETRIED,
    sentence:
      "as the leader, it cannot save the cluster's state or images in the backup repository",
    wayOut: "mend that cause; its agent tries again by itself",
  },
  "backup-unsound": {
    ...EVENT,
    sentence: "it could not remove the snapshot of a failed backup, so a restore may use it",
    wayOut: "remove that snapshot with restic forget",
  },
  "backup-inexact": {
    ...EVENT,
    forMs: 25 * 60 * MINUTE_MS,
    sentence:
      "a backup has too many targets of links or names of attributes that are not UTF-8, so a restore can change some",
    wayOut: "convert them to UTF-8, or spread the data over several apps",
  },
  "backup-unread": {
    ...EVENT,
    sentence:
      "it cannot read a snapshot of the backup repository, so a restore may use an older one",
    wayOut: "examine the repository: restic check",
  },
  "take-over-stuck": {
    ...RETRIED,
    sentence: "as the leader, it cannot fail over to a copy of a volume",
    wayOut: "check the Docker Engine and the disks of the node with the copy",
  },
  "domains-stuck": {
    ...RETRIED,
    sentence: "as the leader, it cannot issue or renew certificates of domains",
    wayOut: "mend that cause; its agent tries again by itself",
  },
  "address-untold": {
    ...RETRIED,
    sentence: "other nodes may not know its address",
    wayOut: "check that it reaches the other managers on TCP 2377",
  },
  "ports-full": {
    ...EVENT,
    sentence: "it refused connections to published ports at the limit of its relay",
    wayOut: "spread the clients over more nodes, or publish in host mode",
  },
} satisfies Record<string, FaultRule>;

export type FaultKind = keyof typeof FAULT_KINDS;
