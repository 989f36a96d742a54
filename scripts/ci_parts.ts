/** Prints the names that `.ci/run --part` takes, as JSON. The push workflow has a job for each. */
import { restAreas } from "./testing/selection.ts";

console.log(JSON.stringify(["readme", ...restAreas()]));
