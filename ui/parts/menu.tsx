import {
  Database,
  History,
  type IconNode,
  Layers,
  LayoutDashboard,
  ScrollText,
  Server,
  Settings,
  SunMoon,
} from "lucide";
import { useEffect, useState } from "preact/hooks";
import { isOperator } from "../api.ts";
import { Icon } from "./icon.tsx";

interface Entry {
  readonly name: string;
  readonly icon: IconNode;
  /** The names of its pages, by their addresses. The entry opens the first one. */
  readonly pages: Readonly<Record<string, string>>;
  readonly isForAdministrators?: true;
}

const ENTRIES: readonly Entry[] = [
  { name: "Overview", icon: LayoutDashboard, pages: { "": "Overview" } },
  {
    name: "Apps",
    icon: Layers,
    pages: { stacks: "Apps", services: "Services", domains: "Domains", schedules: "Schedules" },
  },
  { name: "Logs", icon: ScrollText, pages: { logs: "Logs" } },
  {
    name: "Data",
    icon: Database,
    pages: { volumes: "Volumes", images: "Images", files: "Secrets" },
  },
  {
    name: "Machines",
    icon: Server,
    pages: { nodes: "Machines", topology: "Topology", networks: "Networks" },
  },
  {
    name: "Activity",
    icon: History,
    pages: { history: "History", events: "Events", audit: "Audit" },
  },
  {
    name: "Settings",
    icon: Settings,
    pages: { notifications: "Notifications", people: "People" },
    isForAdministrators: true,
  },
];

const visibleEntries = (): readonly Entry[] =>
  ENTRIES.filter(({ isForAdministrators }) => !isForAdministrators || isOperator());

const entryOf = (page: string): Entry | undefined =>
  visibleEntries().find(({ pages }) => Object.hasOwn(pages, page));

export const pageName = (page: string): string | undefined => entryOf(page)?.pages[page];

/** In a narrow window, the menu is visible only while `isOpen`. */
export function Menu(
  { current, isOpen, onChosen }: { current: string; isOpen: boolean; onChosen: () => void },
) {
  return (
    <nav id="menu" class={isOpen ? "menu open" : "menu"} aria-label="Pages">
      <div>
        <a class="brand" href="#/">
          <img src="icon.svg" alt="" width={26} height={26} />fleet
        </a>
        <ul class="plain">
          {visibleEntries().map((entry) => (
            <li key={entry.name}>
              <a
                href={`#/${Object.keys(entry.pages)[0]}`}
                aria-current={entry === entryOf(current) ? "true" : undefined}
                onClick={onChosen}
              >
                <Icon of={entry.icon} />
                {entry.name}
              </a>
            </li>
          ))}
        </ul>
        <ThemeButton />
      </div>
    </nav>
  );
}

/** Links to the pages that share the menu's entry with `page`. The page of one object has none. */
export function Tabs({ page }: { page: string }) {
  const entry = entryOf(page);
  const pages = Object.entries(entry?.pages ?? {});
  if (pages.length < 2) return null;
  return (
    <nav class="tabs" aria-label={entry?.name}>
      {pages.map(([path, name]) => (
        <a key={path} href={`#/${path}`} aria-current={path === page ? "page" : undefined}>
          {name}
        </a>
      ))}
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
