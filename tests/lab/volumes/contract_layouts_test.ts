import { checkContract } from "./contract/contract.ts";
import { ALL_LAYOUTS, Subject } from "./contract/subject.ts";

Deno.test("every operation brings back the data of each layout's own project", (t) =>
  checkContract(t, "layouts", {
    subjects: ALL_LAYOUTS.map((layout) => new Subject([layout])),
    without: [
      "a restore on tight disks",
      "a restore that loses its agent and its repository before the first file",
    ],
  }));
