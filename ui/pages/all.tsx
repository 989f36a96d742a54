import { Empty } from "../parts/basics.tsx";
import { Lazy, type PageProps } from "../parts/lazy.tsx";
import { Account } from "./account.tsx";
import { Domains } from "./domains.tsx";
import { Audit, Events } from "./events.tsx";
import { Files } from "./files.tsx";
import { History } from "./history.tsx";
import { Images } from "./images.tsx";
import { Logs } from "./logs.tsx";
import { Networks } from "./networks.tsx";
import { Node } from "./node.tsx";
import { Nodes } from "./nodes.tsx";
import { People } from "./people.tsx";
import { Schedules } from "./schedules.tsx";
import { Service } from "./service.tsx";
import { Services } from "./services.tsx";
import { Stack, Stacks } from "./stacks.tsx";
import { Volumes } from "./volumes.tsx";

// Load the terminal separately, because it makes up most of the dashboard's code.
const loadTerminal = () => import("./terminal.tsx");
const loadNotifications = () => import("./notifications.tsx");

/**
 * Shows any page except the overview and the topology. The code of these pages is in one file,
 * because one file compresses better than many.
 */
export default function Page({ route }: PageProps) {
  const [page = "", a = "", b = "", c = ""] = route;
  switch (page) {
    case "services":
      return <Services />;
    case "service":
      return <Service key={a} id={a} asked={b} />;
    case "nodes":
      return <Nodes asked={a} />;
    case "node":
      return <Node key={a} id={a} asked={b} />;
    case "networks":
      return <Networks asked={a} id={b} />;
    case "volumes":
      return <Volumes asked={a} node={b} name={c} />;
    case "files":
      return <Files asked={a} subject={b} />;
    case "stacks":
      return <Stacks asked={a} name={b} />;
    case "stack":
      return <Stack key={a} name={a} asked={b} version={c} />;
    case "logs":
      return <Logs kind={a === "task" || a === "stack" ? a : "service"} id={b} />;
    case "terminal":
      return <Lazy key={a} load={loadTerminal} route={route} />;
    case "domains":
      return <Domains asked={a} id={b} />;
    case "schedules":
      return <Schedules asked={a} id={b} />;
    case "images":
      return <Images asked={a} id={b} />;
    case "notifications":
      return <Lazy key={page} load={loadNotifications} route={route} />;
    case "people":
      return <People asked={a} id={b} />;
    case "account":
      return <Account asked={a} />;
    case "history":
      return <History />;
    case "events":
      return <Events />;
    case "audit":
      return <Audit />;
    default:
      return (
        <Empty title="There is no such page">
          <a href="#/">To the overview</a>
        </Empty>
      );
  }
}
