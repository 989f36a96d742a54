/**
 * Every job is in one of two tiers. CI runs all jobs that this file does not name, so a new test is
 * in CI. A check of safety (data, access, lost requests) must stay there.
 *
 * A job of the release tier shows what no scenario test can: the behaviour of a real engine, kernel,
 * database, browser or older release. A job that only repeats a scenario test does not belong here.
 */
import { type Job, TEST } from "./job.ts";
import { simulationJobs } from "./plain_jobs.ts";
import { oldestEngineJobs, realJob } from "./real_jobs.ts";

const RELEASE_TESTS: readonly string[] = [
  // CI has the journey, and the checks of access in dashboard_access and dashboard_accounts.
  "browser/dashboard",
  "browser/dashboard_apps",
  "browser/dashboard_changes",
  // CI has the managers' answers in tests/scenario.
  "browser/dashboard_data",
  "browser/dashboard_devices",
  "browser/dashboard_faults",
  // CI has the page in the simulator of promises.
  "browser/dashboard_power_cut",
  // CI has the ranking of the ways out in tests/scenario.
  // Only a real browser shows that each way out's button brings the data back.
  "browser/dashboard_recovery",
  // CI has the same routes in tests/scenario.
  // Only a real browser shows the dialogs, and PostgreSQL the moment that they restore.
  "browser/dashboard_stack_data",
  "browser/dashboard_status",
  "browser/dashboard_update",
  "browser/dashboard_versions",
  // CI has the stock client, other clients and Compose, without Swarm beside them.
  "clients/comparison",
  // CI has the ids and the ports in tests/scenario/api/shown_containers_test.ts.
  // Only a real Prometheus shows that it finds and scrapes the containers by them.
  "clients/discovery",
  // CI has these rules in tests/scenario/networks/shared_networks_test.ts.
  // Only real engines show that containers keep their addresses, and reach each other.
  "networks/shared_network",
  "networks/shared_network_cut",
  // CI has the proxy under load in domains/domains.
  "domains/domain_traffic",
  // CI has the cleanup and the doctor in images/images_full_disk, and logs in docker_contract.
  "engines/disk_use",
  // CI uses the same calls of the engine in every lab.
  "engines/docker_contract",
  "engines/engine_settings",
  "engines/engines",
  // CI counts the same lists with a fake engine, in tests/scenario/limits/many_apps_test.ts.
  // Only this job counts a whole agent's lists, and has two real engines apply their filters.
  "engines/many_apps",
  // CI has the commands of `fleet lab` in guides/lab_verbs.
  "guides/lab",
  // CI has real socket activation in activation_test.ts, and live-restore in home/engine_stop.
  "home/engine_service",
  // CI has the plan, the job and the folder in tests/scenario/clones, and links in a unit test.
  "home/clones",
  // CI has these rules in tests/scenario/cluster/returning_nodes_test.ts.
  // Only a real engine can freeze, and keep its containers through a power cut.
  "home/frozen",
  // CI has the quick start, and the compose files of all guides in tests/architecture.
  "home/guides_data",
  "home/guides_setups",
  // CI has reboots in networks/without_manager, and a full disk in services/bad_input.
  "home/hard_times",
  // CI has these rules in tests/scenario/stacks/blocked_services_test.ts.
  // Only the real Compose and engine show which mistakes they report, and in which words.
  "home/mistakes",
  // CI has kept subnets in tests/scenario, and takeovers and ejects in stacks/up and stacks/eject.
  // Only a real Traefik and MongoDB show that they accept the addresses and names.
  "home/real_apps",
  // CI has the status in tests/scenario/stacks/status_test.ts.
  // Only the engine's two image stores show that a built image runs on another machine.
  "home/grown_cluster",
  // CI has the rules in stored_edits_test.ts, emptied_data_test.ts and transfers_test.ts.
  "home/leaving_home",
  // CI has the verdicts in tests/scenario/updates/trial_test.ts, and real ones in stacks/safe_update.
  // Only real containers show what the probes see of daemons, sidecars and servers.
  "home/updates_daemons",
  "home/updates_servers",
  // CI has the rule in data_guard_test.ts, in the simulator and in volumes/volumes.
  "home/data_check",
  "home/project_back",
  // CI has the plans in tests/scenario/volumes/app_failover_test.ts, and checkouts in tests/scenario.
  // Only real managers and disks show the takeover from a dead manager, and its return.
  "home/two_machines",
  // CI has each of its steps with fewer kinds of mounts, in volumes/contract.
  "home/mounts",
  // CI has these rules in tests/scenario/backups/saved_images_test.ts.
  "home/lost_images",
  // CI has the same cases in tests/scenario, and a node that is down in volumes/stack_backup.
  // Only the kernel and restic show rotated files, and hanging or missing mounts.
  "home/partial_backup",
  // CI has these rules in tests/scenario/clones/proofs_test.ts.
  "home/proofs",
  // It saves 2 GiB. Scenario tests and the adapters' tests have its rules in CI.
  "home/whole_backup",
  // CI has a failover, a shutdown and a drain in the tests of volumes, and the rules in tests/scenario.
  // Only a real PostgreSQL shows which confirmed rows outlast a year of such events.
  "home/year",
  // CI has the rules in compose_copy_guard_test.ts and second_writer_test.ts, and a refusal in stacks/up.
  "home/compose_habit",
  // CI has the reserve, the spare files and unknown memory in unit tests, and a full disk and a
  // damaged log in services/bad_input.
  "home/damaged_files",
  "home/damaged_settings",
  "home/full_disk",
  "home/no_memory_cgroup",
  // CI has power cuts in managers/power_cut, and install.sh in packages/install and machine_add.
  "installed/walk",
  // CI has a shutdown without systemd in volumes/shutdown.
  "installed/shutdown",
  // CI has NAT and a new address in networks/wireguard, and the agent's probes in virtual time.
  "networks/changing_addresses",
  "networks/data_path",
  "networks/doctor_paths",
  // CI has a flush, a reboot and an address that follows a task in networks/without_manager.
  "networks/healing",
  "networks/hidden_nodes",
  // CI has the choice of servers in unit tests, and a name server on port 53 in guides/quick_start.
  "networks/outside_names",
  "networks/overlay_trouble",
  "networks/port_53",
  // CI has a refused and renumbered ingress in networks/compose_networks, and the rest in tests/scenario.
  // Only real kernels show that routes and ports follow, also on a node that was away.
  "networks/renumbering",
  // CI has these rules in tests/scenario, with a model of the engine's resolver.
  // Only the real resolver and kernel show which container a name or a port reaches.
  "networks/shared_names",
  // CI has these rules in unit tests, and in tests/scenario/networks/former_addresses_test.ts.
  // Only real kernels show that the address moves, and that waiting connections end.
  "networks/way_in",
  "packages/arm64",
  "packages/debian13",
  "packages/npm_package",
  // CI upgrades from the last release, and opens the data of all in tests/scenario. The
  // refusals of older versions are in new_managers_test.ts and swap_test.ts.
  // Only the executables of older releases write their own data, and speak their own protocol.
  "packages/releases",
  // CI has the grace of upgraded nodes in tests/scenario/networks/encryption_test.ts.
  "packages/encrypted_upgrade",
  // CI upgrades two managers and a worker in packages/upgrade, and has the gate in tests/scenario.
  "packages/three_managers",
  // CI finishes the journals and the half-done restores of 0.3.0 in old_files.adapters_test.ts.
  "packages/unfinished_jobs",
  // CI has these rules in git_volumes_test.ts, volume_owners_test.ts and shared_replicas_test.ts.
  "repos/kept_volumes",
  "repos/webhook_speed",
  // CI has the history in tests/scenario, without the logs and figures of real containers.
  "services/history",
  "services/tracing",
  // CI has the plan, the rules on data and the client's lease in tests/scenario.
  // Only a real engine shows pipes, terminals, signals and the container's removal.
  "services/one_off",
  // CI has the same rules in tests/scenario/stacks, and unit tests of the proxy and the mesh.
  // Only a real engine and Compose show ports, names and networks that both use.
  "services/half_migrated",
  // CI has a good update, a crashing one and a power cut on the way back in stacks/safe_update,
  // and new leaders in tests/scenario.
  // Only a real PostgreSQL shows its rows after a full disk, and a power cut at each step.
  "services/safe_update_faults",
  // CI has a few seeds, and the example of each known fault, in stacks/compose_judge.
  "stacks/compose_judge_seeds",
  // CI has these rules in tests/scenario/stacks/images_test.ts, and builds in images/images.
  // Only the engine's two image stores show real builds, tags, prunes and refused pulls.
  "home/local_images",
  // CI has the rules in tests/scenario, and stop, start and restart in stacks/compose_lines.
  // Only a real engine and SQLite show what a stopped container keeps.
  "home/kept_containers",
  // CI has the rules in tests/scenario and unit tests, and a real stop in networks/without_manager.
  // Only a real engine shows how its events tell a stop from its own shutdown or crash.
  "home/engine_stop",
  // CI has IPVS and ESP on Debian's kernel in vm/mesh_kernel.
  "vm/engines",
  "vm/seal",
  "vm/selinux",
  "vm/service",
  "vm/stock",
  // CI has every operation on all layouts at once, with one interruption, in volumes/contract.
  "volumes/contract_interrupted",
  "volumes/contract_services",
  // CI has the folds with the real SQLite in src/adapters/lone_sqlite.
  "home/lone_sqlite",
  // CI has the rules in tests/scenario, and a real failover in volumes/leases.
  "home/standby_databases",
  "home/standby_faults",
  // CI has these events in the simulator of promises.
  "home/others_off",
  "home/standby_promises",
];

/** CI has the same inputs at an eighth of their size. */
export const FULL_LIMITS_JOB: Job = {
  name: "limits at their full size",
  // Its log has the figures.
  args: [...TEST.filter((flag) => flag !== "--quiet"), "tests/scenario/limits/full_size.ts"],
  // It measures times.
  runsAlone: true,
};

/** CI has one kind of damage for each kind of file. */
export const DAMAGE_JOB: Job = {
  name: "each damage to a backup repository",
  args: [...TEST, "src/features/backups/checks/adapters/inspect_test.ts"],
  env: { FLEET_FUZZ_SEED: "2" },
};

/** CI has one seed, and a power cut at every few steps. */
export const PATCH_JOB: Job = {
  name: "patches with many seeds, and a power cut at each step",
  args: [...TEST, "src/features/volumes/patch"],
  env: { FLEET_FUZZ_SEED: "2" },
  deadlineSeconds: 5_400,
};

/** The jobs of `deno task test release`. */
export function releaseJobs(): Job[] {
  return [
    ...RELEASE_TESTS.map((name) => realJob(name)),
    FULL_LIMITS_JOB,
    DAMAGE_JOB,
    PATCH_JOB,
    ...oldestEngineJobs(),
    ...simulationJobs("long"),
  ];
}
