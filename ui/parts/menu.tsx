import {
  Activity,
  Bell,
  Boxes,
  CalendarClock,
  ClipboardList,
  Database,
  Globe,
  History,
  KeyRound,
  Layers,
  LayoutDashboard,
  Network,
  Package,
  ScrollText,
  Server,
  SunMoon,
  Users,
  Waypoints,
} from "lucide";
import type { IconNode } from "lucide";
import { useEffect, useState } from "preact/hooks";
import { isOperator } from "../api.ts";
import { Icon } from "./icon.tsx";

type Entry = readonly [path: string, name: string, icon: IconNode];

/** Only administrators see the group Settings. */
const GROUPS: Readonly<Record<string, readonly Entry[]>> = {
  "": [["", "Overview", LayoutDashboard]],
  Apps: [
    ["stacks", "Stacks", Layers],
    ["services", "Services", Boxes],
    ["domains", "Domains", Globe],
    ["schedules", "Schedules", CalendarClock],
  ],
  Data: [
    ["volumes", "Volumes", Database],
    ["images", "Images", Package],
    ["files", "Secrets", KeyRound],
  ],
  Cluster: [
    ["nodes", "Nodes", Server],
    ["topology", "Topology", Waypoints],
    ["networks", "Networks", Network],
  ],
  Activity: [
    ["history", "History", History],
    ["logs", "Logs", ScrollText],
    ["events", "Events", Activity],
    ["audit", "Audit", ClipboardList],
  ],
  Settings: [
    ["notifications", "Notifications", Bell],
    ["people", "People", Users],
  ],
};

export const pageName = (page: string): string | undefined =>
  Object.values(GROUPS).flat().find(([path]) => path === page)?.[1];

/** In a narrow window, the menu is visible only while `isOpen`. */
export function Menu(
  { current, isOpen, onChosen }: { current: string; isOpen: boolean; onChosen: () => void },
) {
  const groups = Object.entries(GROUPS).filter(([group]) => group !== "Settings" || isOperator());
  return (
    <nav id="menu" class={isOpen ? "menu open" : "menu"} aria-label="Pages">
      <div>
        <a class="brand" href="#/">
          <img src="icon.svg" alt="" width={26} height={26} />fleet
        </a>
        {groups.map(([group, entries]) => (
          <div class="menu-group" key={group}>
            {group && <p>{group}</p>}
            {entries.map(([path, name, icon]) => (
              <a
                key={path}
                href={`#/${path}`}
                aria-current={current === path ? "page" : undefined}
                onClick={onChosen}
              >
                <Icon of={icon} />
                {name}
              </a>
            ))}
          </div>
        ))}
        <ThemeButton />
      </div>
    </nav>
  );
}

function ThemeButton() {
  const [theme, setTheme] = useState(() => localStorage.getItem("theme") ?? "");
  useEffect(() => {
    if (theme) document.documentElement.dataset["theme"] = theme;
    else delete document.documentElement.dataset["theme"];
    localStorage.setItem("theme", theme);
  }, [theme]);
  const next = theme === "" ? "dark" : theme === "dark" ? "light" : "";
  return (
    <button type="button" class="quiet theme" onClick={() => setTheme(next)}>
      <Icon of={SunMoon} />
      {theme === "" ? "Auto" : theme === "dark" ? "Dark" : "Light"} colours
      <span class="hidden-text">; change to {next || "those of the system"}</span>
    </button>
  );
}
