import { checkContract } from "./contract/contract.ts";
import { ALL_LAYOUTS, Subject } from "./contract/subject.ts";

const REPLACING = ["staging", "moving old files out", "moving new files in", "tidying up"] as const;

Deno.test("every operation finishes although the agent is killed in each of its steps", (t) =>
  checkContract(t, "interrupted", {
    subjects: [new Subject(ALL_LAYOUTS)],
    steps: {
      "a stack's restore": REPLACING,
      "a volume's restore, from set-aside data and from its backup": REPLACING,
      "an undone update": ["copying a checkpoint", ...REPLACING],
      "a rollback with the data": REPLACING,
      "a move": ["receiving", ...REPLACING],
      "failover": REPLACING,
      "recovery": REPLACING,
    },
  }));
