import type { Group } from "@/src/base/group.ts";
import type { LeaderReposOptions } from "./tools.ts";
import { Follower } from "./follower.ts";

/** Checks all Git repositories in the store regularly, and deploys their stacks. */
export function startRepos(group: Group, options: LeaderReposOptions): void {
  const { store, tools } = options;
  const followers = new Map<string, Follower>();
  const tidy = () => {
    tools.keepOnly([...store.all("repo")].map(({ ID }) => ID)).catch(() => {
      // Ignore the error: leftover files only waste disk space, and the next leader tries again.
    });
  };
  const follow = () => {
    for (const [id, follower] of followers) {
      if (store.get("repo", id)) continue;
      followers.delete(id);
      void follower.stop().then(tidy);
    }
    for (const { ID, Wish } of store.all("repo")) {
      const known = followers.get(ID);
      if (known) known.hear(Wish?.ID);
      else {
        const follower = new Follower(ID, options);
        followers.set(ID, follower);
        group.go(`repository ${ID}`, (signal) => follower.run(signal));
      }
    }
  };
  const touch = () => {
    for (const follower of followers.values()) follower.isTouched = true;
  };
  const subscriptions = [
    store.onApply(follow, ["repo"]),
    store.onApply(touch, ["service", "secret", "config", "network"]),
  ];
  for (const unsubscribe of subscriptions) {
    group.signal.addEventListener("abort", unsubscribe, { once: true });
  }
  tidy();
  follow();
}
