import { checkContract } from "./contract/contract.ts";
import { ALL_LAYOUTS, Subject } from "./contract/subject.ts";

const REPLACING = ["staging", "moving old files out", "moving new files in", "tidying up"] as const;

Deno.test("every operation finishes although the agent is killed in each of its steps", (t) =>
  checkContract(t, "interrupted", {
    subjects: [new Subject(ALL_LAYOUTS)],
    steps: {
      "a stack's backup": ["reading", "freezing", "writing the record", "ending the backup"],
      "a stack's restore": REPLACING,
      "a volume's restore, from set-aside data and from its backup": REPLACING,
      "an undone update": ["copying a checkpoint", ...REPLACING],
      "a rollback with the data": REPLACING,
      "a restore on tight disks": REPLACING,
      "an overwrite": [
        "staging",
        "deleting old files",
        "moving old files out",
        "moving new files in",
      ],
      "a move": ["receiving", ...REPLACING],
      "the source of a move": ["moving old files out", "moving new files in"],
      "failover": REPLACING,
      "recovery": REPLACING,
    },
  }));
