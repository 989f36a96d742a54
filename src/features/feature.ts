import type { ControlFeature } from "../core/control/feature.ts";
import type { GatedFeature } from "../core/control/gate_checks.ts";
import type { MigratingFeature } from "../core/control/migrations.ts";
import type { OrchestratorFeature } from "../core/orchestrator/orchestrate.ts";
import type { DispatcherFeature } from "../core/dispatcher/assignments.ts";
import type { NewsFeature } from "@/src/features/history/model/happening.ts";
import type { NodeFeature } from "./node_part.ts";
import type { WatchedFeature } from "../core/problems/list.ts";
import type { AddressFeature } from "../core/serving/entrances.ts";
import type { EventFeature } from "../api/events/cluster_event.ts";
import type { DashboardFeature } from "../api/ui/ui_options.ts";
import type { ReaderJobs } from "../wiring/file_reader.ts";
import type { RouteFeature } from "../api/routes/route.ts";
import type { DataFeature } from "../api/data_feature.ts";
import type { ProxyFeature } from "../api/proxy_feature.ts";
import type { RouteParts } from "../api/routes/parts.ts";
import type { EntranceFeature } from "@/src/features/domains/model/served.ts";
import type { AccessFeature } from "../core/access/feature.ts";
import type { LoopFeature } from "../roles/manager/control_loops.ts";
import type { StandbyPartFeature } from "../roles/manager/cluster_work.ts";
import type { StuckMoveFeature } from "../model/stacks/stuck_move.ts";
import type { HomeFeature } from "../model/stacks/project_home.ts";
import type { StandbyFeature } from "../model/stacks/standby.ts";
import type { VersionFeature } from "../model/stacks/versions.ts";
import type { SightFeature } from "../model/access/sight.ts";
import type { TokenFeature } from "../api/access/identify.ts";
import type { GuardingFeature } from "../model/domains/file_spec.ts";
import type { ChoosingFeature } from "../model/ports/exposure.ts";
import type { MarkingFeature } from "../model/stacks/clone.ts";
import type { ImageUserFeature } from "@/src/features/images/model/image_users.ts";
import type { StackDataFeature } from "@/src/features/volumes/jobs/stack_lookups.model.ts";
import type { JobRules } from "../core/control/jobs.ts";

/** What a feature adds to the kernel. `src/wiring/features.ts` lists the features. */
export interface Feature<Own extends object = object>
  extends
    ControlFeature,
    GatedFeature,
    MigratingFeature,
    OrchestratorFeature,
    HomeFeature,
    ChoosingFeature,
    MarkingFeature,
    GuardingFeature,
    StuckMoveFeature,
    StandbyFeature,
    StandbyPartFeature,
    VersionFeature,
    ImageUserFeature,
    StackDataFeature,
    DispatcherFeature,
    WatchedFeature,
    AddressFeature,
    LoopFeature,
    EventFeature,
    NewsFeature,
    RouteFeature,
    AccessFeature,
    TokenFeature,
    SightFeature,
    DataFeature,
    ProxyFeature,
    EntranceFeature<RouteParts>,
    DashboardFeature,
    NodeFeature<Own> {
  readonly jobKinds?: readonly JobRules[];
  readonly readerJobs?: Partial<ReaderJobs>;
}
