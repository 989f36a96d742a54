import assert from "node:assert/strict";
import { minuteText } from "@/src/model/meta.ts";
import { clockTime, dateTime, inLocalTime, plain, preciseTime } from "./format.ts";

Deno.test("every time is shown in the browser's time zone", () => {
  const at = new Date(2026, 0, 2, 3, 4, 5, 6);
  assert.equal(clockTime(at.getTime()), "03:04:05");
  assert.equal(dateTime(at.getTime()), "2026-01-02 03:04:05");
  assert.equal(preciseTime(at.toISOString()), "03:04:05.006");
  const utc = at.toISOString().slice(11, 19);
  assert.equal(
    inLocalTime(`restarts at ${utc} UTC: failed 3 times in a row`, at.getTime()),
    "restarts at 03:04:05: failed 3 times in a row",
  );
  const minute = minuteText(at.toISOString());
  assert.equal(inLocalTime(`the copy of ${minute}`), "the copy of 2026-01-02 03:04");
  assert.equal(inLocalTime(`since ${utc.slice(0, 5)} UTC`, at.getTime()), "since 03:04");
});

Deno.test("logs are shown without the escape sequences of terminals", () => {
  // The first input has the output of `tput setaf 1` and `tput sgr0`. The second has a colour code
  // with colons, and a sequence that sets the window title.
  assert.equal(plain("\x1b[31mfailed\x1b(B\x1b[m to start"), "failed to start");
  assert.equal(plain("\x1b[38:2::255:0:0mred\x1b[0m \x1b]0;title\x07text"), "red text");
});
