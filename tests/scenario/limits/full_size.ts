/** The tests of `limits_test.ts` with inputs just within the limits, for the release tier. */
import { LIST_LIMITS } from "./lists.ts";
import { testLimits } from "./meter.ts";
import { SPEC_LIMITS } from "./specs.ts";
import { STACK_LIMITS } from "./stacks.ts";

testLimits({ ...SPEC_LIMITS, ...STACK_LIMITS, ...LIST_LIMITS }, 1);
