import type { Answer } from "../testing/fake_agent.ts";
import { assertGolden } from "../testing/golden.ts";
import { answerMore } from "../testing/more_fixture.ts";
import { transcript } from "../testing/transcript.ts";

const COMMIT = "4f0c2d9e8b7a6f5e4d3c2b1a0f9e8d7c6b5a4f3e";
const FOLLOWED = {
  ID: "repo1",
  Spec: { Name: "home", URL: "https://git.example.com/ann/home.git", EveryMs: 120_000 },
  Commit: COMMIT,
  LookedAt: "2026-11-20T11:59:00Z",
  Stacks: [
    { Name: "blog", Folder: "blog", Commit: COMMIT, At: "2026-11-20T11:00:00Z" },
    {
      Name: "media",
      Folder: "media",
      Commit: COMMIT,
      At: "2026-11-20T11:00:00Z",
      Problem: 'media/compose.yaml:3: unknown option "imag"',
    },
    {
      Name: "shop",
      Folder: "shop",
      Commit: "0123456789",
      At: "2026-11-18T11:00:00Z",
      Waiting: ["service shop_web: replaces 2 tasks because of image"],
      Planned: COMMIT,
    },
    {
      Name: "wiki",
      Folder: "wiki",
      Commit: COMMIT,
      At: "2026-11-20T11:00:00Z",
      Changed: ["service wiki_web: replaces 1 task because of image"],
    },
  ],
  Troubles: [],
};

const ROUTES: Readonly<Record<string, unknown>> = {
  "GET /fleet/repos": [FOLLOWED],
  "GET /fleet/repos/home": FOLLOWED,
  "POST /fleet/repos": { ID: "repo1", Hook: "5ec4e7" },
  "POST /fleet/repos/home/look": { Wish: "wish1" },
  "POST /fleet/repos/home/update": {},
  "DELETE /fleet/repos/home": {},
};

const CASES = [
  ["repo", "ls"],
  ["repo", "add", "--webhook", "https://git.example.com/ann/home.git"],
  ["repo", "add", "--dry-run", "https://git.example.com/ann/home.git"],
  ["repo", "add", "https://ann:pass@git.example.com/ann/home.git"],
  ["repo", "sync", "home"],
  ["repo", "approve", "--yes", "home"],
  ["repo", "update", "-d", "--tag", "v*", "home"],
  ["repo", "pause", "home"],
  ["repo", "resume", "-d", "home"],
  ["repo", "rm", "home", "nope"],
];

Deno.test("the output of fleet repo matches the golden file", async () => {
  const answer: Answer = (request) =>
    ROUTES[`${request.method} ${request.path}`] ?? answerMore(request);
  assertGolden("output.txt", await transcript(CASES, answer), "repo");
});
