/** contract_test.ts has all layouts, but in one service. */
import { checkContract } from "./contract/contract.ts";
import { Subject } from "./contract/subject.ts";

Deno.test("every operation brings back nested data of two services, and a project's own folder", (t) =>
  checkContract(t, "services", {
    subjects: [new Subject(["nested link"]), new Subject(["project folder"])],
    without: [
      "a restore on tight disks",
      "a restore that loses its agent and its repository before the first file",
    ],
  }));
