// SPDX-License-Identifier: Apache-2.0
/** The threads of a cluster, each with its own folder, in the event loop of the test. */
import { EventEmitter } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { askCluster } from "../../../src/cluster/client.ts";
import { runEtcd } from "../../../src/cluster/etcd/run.ts";
import { runFollow } from "../../../src/cluster/follow/run.ts";
import { runRaft } from "../../../src/cluster/raft/run.ts";
import { moveEtcdData } from "../../../src/migrations/etcd.ts";
import type {
  ClusterReport,
  RaftCommand,
  RaftData,
  RaftReport,
} from "../../../src/runtime/threads/cluster-messages.ts";
import type { EtcdConfig, RaftCluster } from "../../../src/state/config/node/cluster.ts";
import type { FollowCluster } from "../../../src/state/config/node/follow.ts";
import type { ClusterAnswers, ClusterQuestion } from "../../../src/state/revision/documents.ts";
import type { RolloutPlan } from "../../../src/state/revision/rollout.ts";
import { newAuthority } from "../certificates.ts";
import { until } from "../daemon.ts";
import { freePort } from "../ports.ts";

/** Of the servers; most tests name stages of their own. */
const rollout: RolloutPlan = {
  stages: [5, 30, 100],
  stageMs: 600_000,
  limits: {
    successMinRatio: 0.9995,
    latencyMaxRatio: 1.5,
    servfailMaxRatio: 0.005,
    loadMaxRatio: 1,
  },
};

export interface RaftThreads {
  readonly names: readonly string[];
  folder(name: string): string;
  /** Where the others reach it. */
  address(name: string): string;
  start(name: string): void;
  /** Starts it as a server that follows others; without relays it is one. */
  follow(name: string, follow: readonly string[], relays?: readonly string[]): void;
  stop(name: string): Promise<void>;
  /** As the main thread does. */
  tell(name: string, news: ClusterReport): void;
  /** Rejects with what the server refuses. */
  ask<K extends ClusterQuestion["kind"]>(
    name: string,
    question: Extract<ClusterQuestion, { readonly kind: K }>,
  ): Promise<ClusterAnswers[K]>;
  /** The leader that all of these follow. */
  leaderOf(names: readonly string[]): Promise<string>;
  /** Resolves when all of these are there, and take changes. */
  agree(names: readonly string[]): Promise<void>;
  /** What the thread has told the main thread. */
  readonly reports: ReadonlyMap<string, readonly RaftReport[]>;
}

/** Starts the work of a thread. */
type Begin = (
  data: Omit<RaftData, "cluster">,
  post: (report: RaftReport) => void,
  onCommand: (handle: (command: RaftCommand) => void) => void,
) => Promise<void>;

/**
 * `count` servers that found a cluster, and some that know of it and may be added. With `etcd` they
 * agree there.
 */
export async function createRaftThreads(
  t: TestContext,
  count: number,
  others = 0,
  etcd: EtcdConfig | null = null,
): Promise<RaftThreads> {
  const top = mkdtempSync(join(tmpdir(), "azimuth-cluster-"));
  const names = Array.from({ length: count + others }, (_, i) => `ns${i + 1}`);
  const { ca, servers } = newAuthority(names);
  const ports: number[] = [];
  for (const _ of names) ports.push(await freePort());
  const folder = (name: string): string => join(top, name);
  const running = new Map<string, { tell: (command: RaftCommand) => void; ended: Promise<void> }>();
  const reports = new Map<string, RaftReport[]>();
  const addresses = names.map((name, i) => {
    const address = { family: 4, address: "127.0.0.1", port: ports[i]!, every: false } as const;
    return { name, address };
  });
  for (const [name, { certificate, key }] of servers) {
    mkdirSync(folder(name));
    for (const [file, text] of Object.entries({ ca, certificate, key })) {
      writeFileSync(join(top, `${name}.${file}`), text);
    }
  }
  const addressOf = (name: string) => addresses.find((one) => one.name === name)!.address;
  const filesOf = (name: string) => {
    const file = (what: string): string => join(top, `${name}.${what}`);
    return { certificate: file("certificate"), key: file("key"), ca: file("ca") };
  };
  const run = (name: string, begin: Begin): void => {
    const own: RaftReport[] = [];
    reports.set(name, own);
    const commands = new EventEmitter<{ command: [RaftCommand] }>();
    const data = { name, stateFolder: folder(name), logLevel: "silent" } as const;
    const post = (report: RaftReport): void => {
      own.push(report);
      // As the control thread does: a revision waits for its answer.
      if (report.kind === "promotion-proposed")
        commands.emit("command", {
          ...report,
          kind: "promotion-reviewed",
          warnings: [],
          refusals: [],
        });
      if (report.kind !== "revision-proposed") return;
      commands.emit("command", { kind: "revision-prepared", id: report.id, refusal: "" });
    };
    const ended = begin(data, post, (handle) => void commands.on("command", handle));
    running.set(name, { tell: (command) => commands.emit("command", command), ended });
  };
  const threads: RaftThreads = {
    names,
    folder,
    address: (name) => `127.0.0.1:${addressOf(name).port}`,
    reports,
    start(name) {
      const cluster: RaftCluster = {
        listen: addressOf(name),
        servers: addresses.filter((one, i) => i < count || one.name === name),
        files: filesOf(name),
        // A test shares its processor with others.
        profile: "wan",
        verdicts: "majority",
        rollout,
      };
      const publish = { listen: addressOf(name), files: filesOf(name) };
      run(name, (data, ...ways) =>
        etcd === null
          ? runRaft({ ...data, cluster }, ...ways)
          : runEtcd(
              { ...data, cluster: { etcd, publish, verdicts: "majority", rollout } },
              ...ways,
              moveEtcdData,
            ),
      );
    },
    follow(name, follow, relays = []) {
      const named = (names: readonly string[]) =>
        addresses.filter((one) => names.includes(one.name));
      const cluster: FollowCluster = {
        ...{ follow: named(follow), relays: named(relays) },
        listen: relays.length === 0 ? addressOf(name) : null,
        ...{ files: filesOf(name), verdicts: "majority" },
      };
      run(name, (data, ...ways) => runFollow({ ...data, cluster }, ...ways));
    },
    async stop(name) {
      const thread = running.get(name);
      running.delete(name);
      thread?.tell({ kind: "stop" });
      await thread?.ended;
    },
    tell: (name, news) => running.get(name)!.tell(news),
    async ask(name, question) {
      const reply = await askCluster(join(folder(name), "control.sock"), question);
      if (reply.kind !== "answer") throw new Error(reply.detail);
      return reply.value as never;
    },
    async agree(some) {
      const isHere = new Set(["leader", "follower", "member"]);
      for (const name of some) {
        await until(`${name} takes changes`, async () => {
          const { trouble, members } = await threads.ask(name, { kind: "fleet" });
          const here = members.filter(({ role }) => isHere.has(role)).map((one) => one.name);
          return trouble === "" && some.every((one) => here.includes(one));
        });
      }
    },
    leaderOf: (some) =>
      until("they have a leader", async () => {
        const fleets = await Promise.all(some.map((one) => threads.ask(one, { kind: "fleet" })));
        const [leader = ""] = fleets.map((fleet) => fleet.leader);
        return fleets.every((fleet) => fleet.leader === leader) && some.includes(leader) && leader;
      }),
  };
  t.after(async () => {
    await Promise.all(names.map((name) => threads.stop(name)));
    rmSync(top, { recursive: true, force: true });
  });
  return threads;
}
