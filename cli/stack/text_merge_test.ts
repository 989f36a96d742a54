import assert from "node:assert/strict";
import { mergedText } from "./text_merge.ts";

Deno.test("an edit joins the file's own changes, which win", () => {
  const cases = [
    ["abc", "aBc", "abc", "aBc"],
    ["abc", "aBc", "aBc", "aBc"],
    ["abc", "aBc", "aXc", "aXc"],
    ["abc", "aBc", "Abcd", "ABcd"],
    ["abcd", "aBCd", "aXcd", "aXCd"],
    ["abc", "abxc", "abxc", "abxc"],
    ["abc", "abxc", "aBxc", "aBxc"],
    ["abc", "abxc", "abC", "abxC"],
    ["abc", "ac", "yabc", "yac"],
    ["abcde", "abcxde", "ae", "ae"],
    ["", "ab", "", "ab"],
  ];
  for (const letters of cases) {
    const [base, edited, own, merged] = letters.map((one) => one.replace(/./g, "$&\n"));
    assert.equal(mergedText(base!, edited!, own!), merged, letters.join());
  }
  assert.equal(mergedText("a\nb", "a\nB\n", "a\r\nb\r\n"), "a\r\nB\r\n");
});
