// SPDX-License-Identifier: Apache-2.0
/** Real servers of one cluster, each a process with its own folder; for slow tests and for measurements. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { hash } from "node:crypto";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { askCluster } from "../../src/cluster/client.ts";
import { makeSelfSigned } from "../../src/runtime/net/self-signed.ts";
import type {
  ClusterAnswers,
  ClusterDocument,
  ClusterQuestion,
} from "../../src/state/revision/documents.ts";
import { ROOMY_FLAGS } from "./engine.ts";
import { freePort } from "./ports.ts";

export interface ClusterOptions {
  readonly folder: string;
  readonly names: readonly string[];
  readonly profile?: "lan" | "wan";
  readonly logLevel?: "error";
  /** The URL of an etcd by which they agree. */
  readonly etcd?: string;
  /** Launcher of another program than the compiled sources. */
  readonly program?: string;
  /** Address of a server for the others; loopback without it. */
  readonly host?: (name: string) => string;
  /** The command that runs another one where the server lives. */
  readonly inside?: (name: string, command: readonly string[]) => readonly string[];
  /** Another state folder than the one beside the configuration. */
  readonly state?: (name: string) => string | undefined;
  /** The address of its API; `off` without it. */
  readonly api?: (name: string) => string;
  /** Further lines of the section `node`; those that begin with two spaces belong to `cluster`. */
  readonly more?: (name: string) => readonly string[];
  /** Leaves out `requireForce: false`, which early releases do not know. */
  readonly isForEarlyRelease?: boolean;
}

export interface Cluster {
  readonly names: readonly string[];
  folder(name: string): string;
  config(name: string): string;
  /** Where it answers DNS. */
  port(name: string): number;
  address(name: string): string;
  pid(name: string): number;
  /** Makes certificate and key anew, for this server, and the file that all trust. */
  renewCertificate(name: string): void;
  /** `version`: the launcher of another one. */
  start(name: string, version?: string): void;
  /** Resolves when the process has ended. */
  end(name: string, signal?: NodeJS.Signals): Promise<void>;
  signal(name: string, signal: NodeJS.Signals): void;
  ask<K extends ClusterQuestion["kind"]>(
    name: string,
    question: Extract<ClusterQuestion, { readonly kind: K }>,
  ): Promise<ClusterAnswers[K]>;
  /** What a server says about the cluster as soon as `holds`. */
  until(name: string, holds: (fleet: ClusterDocument) => boolean): Promise<ClusterDocument>;
  endAll(): Promise<void>;
}

const WAIT_MS_MAX = 300_000;
const POLL_MS = 100;

/** Prepares the folders; nothing is started yet. More names may be started than found the cluster. */
export async function createCluster(
  options: ClusterOptions,
  others: readonly string[] = [],
): Promise<Cluster> {
  const { folder: top, names, profile = "lan", host = () => "127.0.0.1" } = options;
  const all = [...names, ...others];
  const launcher = options.program ?? (await import("./program.ts")).LAUNCHER;
  const ports = new Map<string, { readonly dns: number; readonly peers: number }>();
  for (const name of all) ports.set(name, { dns: await freePort(), peers: await freePort() });
  const folder = (name: string): string => join(top, name);
  const stateOf = (name: string): string => options.state?.(name) ?? join(folder(name), "state");
  const config = (name: string): string => join(folder(name), "azimuth.yaml");
  const address = (name: string): string => `${host(name)}:${ports.get(name)!.peers}`;
  const pems = new Map(all.map((name) => [name, makeSelfSigned([name])]));
  const children = new Map<string, ChildProcess>();
  const writePems = (name: string): void => {
    const { certificate, key } = pems.get(name)!;
    writeFileSync(join(folder(name), "cert.pem"), certificate);
    writeFileSync(join(folder(name), "key.pem"), key, { mode: 0o600 });
    const list = [...pems.values()].map((pem) => pem.certificate).join("");
    writeFileSync(join(top, "servers.pem"), list);
  };
  for (const name of all) {
    mkdirSync(folder(name), { recursive: true });
    writePems(name);
    const servers = [...new Set([...names, name])].map((one) => `${one}: "${address(one)}"`);
    const more = options.more?.(name) ?? [];
    const hasAccess = more.some((line) => line.startsWith("apiAccess:"));
    const setsForce = more.some((line) => line.startsWith("requireForce:"));
    const lines = [
      ...[`name: ${name}`, `listen: ["${host(name)}:${ports.get(name)!.dns}"]`, "workers: 1"],
      ...[
        `api: "${options.api?.(name) ?? "off"}"`,
        `log: { level: ${options.logLevel ?? "warn"} }`,
        `state: ${stateOf(name)}`,
        "cluster:",
      ],
      ...(options.etcd !== undefined && names.includes(name)
        ? [`  etcd: { endpoints: ["${options.etcd}"] }`, `  listen: "${address(name)}"`]
        : [`  servers: { ${servers.join(", ")} }`, `  profile: ${profile}`]),
      ...["  certificate: cert.pem", "  key: key.pem", "  ca: ../servers.pem"],
      ...more,
      ...(setsForce || options.isForEarlyRelease ? [] : ["requireForce: false"]),
      ...(options.api === undefined || hasAccess ? [] : ["apiAccess: { loopbackRole: operate }"]),
    ];
    writeFileSync(config(name), `node:\n${lines.map((line) => `  ${line}\n`).join("")}`);
  }
  const cluster: Cluster = {
    names,
    ...{ folder, config, address },
    port: (name) => ports.get(name)!.dns,
    pid: (name) => children.get(name)!.pid!,
    renewCertificate(name) {
      pems.set(name, makeSelfSigned([name]));
      writePems(name);
    },
    start(name, version = launcher) {
      // Benchmarks use this cluster too, and measure the program as it is.
      const flags = process.env["NODE_TEST_CONTEXT"] === undefined ? [] : ROOMY_FLAGS;
      const command = [process.execPath, ...flags, version, "serve", config(name)];
      const [program = "", ...args] = options.inside?.(name, command) ?? command;
      const child = spawn(program, args, { stdio: ["ignore", "ignore", "inherit"] });
      children.set(name, child);
    },
    signal: (name, signal) => void children.get(name)?.kill(signal),
    async end(name, signal = "SIGKILL") {
      const child = children.get(name);
      if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
      const ended = new Promise((resolve) => child.once("exit", resolve));
      child.kill(signal);
      await ended;
    },
    async ask(name, question) {
      const reply = await askCluster(join(stateOf(name), "control.sock"), question);
      if (reply.kind !== "answer") throw new Error(reply.detail);
      return reply.value as never;
    },
    async until(name, holds) {
      const deadline = Date.now() + WAIT_MS_MAX;
      for (;;) {
        assert.equal(children.get(name)?.exitCode ?? null, null, `${name} has ended`);
        const fleet = await cluster.ask(name, { kind: "fleet" }).catch((error: Error) => error);
        if (!(fleet instanceof Error) && holds(fleet)) return fleet;
        if (Date.now() > deadline) {
          const cause = fleet instanceof Error ? fleet : JSON.stringify(fleet);
          throw new Error(`${name} waits in vain`, { cause });
        }
        await pause(POLL_MS);
      }
    },
    async endAll() {
      await Promise.all(all.map((name) => cluster.end(name)));
      rmSync(top, { recursive: true, force: true });
    },
  };
  return cluster;
}

/** Makes these files, by path, the revision after `base`; resolves when the servers have agreed. */
export async function changeFiles(
  cluster: Pick<Cluster, "ask">,
  name: string,
  base: number,
  texts: Readonly<Record<string, string | Uint8Array>>,
): Promise<void> {
  const contents = Object.values(texts).map((text) => Buffer.from(text));
  const files = Object.keys(texts).map((path, i) => [path, hash("sha256", contents[i]!)] as const);
  const wish = { kind: "change", base, author: "bench", reason: "", files, contents } as const;
  const { kind } = await cluster.ask(name, wish);
  assert.equal(kind, "accepted");
}

/** All servers take part, and changes are possible. */
export function isWhole({ trouble, members }: ClusterDocument): boolean {
  const isMember = ({ role }: ClusterDocument["members"][number]): boolean =>
    role === "leader" || role === "follower";
  return trouble === "" && members.every(isMember);
}
