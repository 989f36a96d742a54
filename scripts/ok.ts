/**
 * Runs the checks that every commit must pass: format, lint, types, all tests that need only Deno,
 * and a short benchmark. With an argument, such as `types`, runs only the steps whose names begin
 * with that argument.
 */
import { close, OK_STEPS, runSteps } from "./steps.ts";

const [word = ""] = Deno.args;
close(await runSteps(OK_STEPS.filter(({ name }) => name.startsWith(word))));
