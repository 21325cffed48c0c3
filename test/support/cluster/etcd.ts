// SPDX-License-Identifier: Apache-2.0
/**
 * A real etcd on loopback, with its own folder. AZIMUTH_TEST_ETCD names a folder with the programs of
 * another version than the installed one.
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { createEtcdClient } from "../../../src/cluster/etcd/client.ts";
import { EtcdError } from "../../../src/cluster/etcd/gateway.ts";
import type { EtcdConfig } from "../../../src/state/config/node/cluster.ts";
import { newAuthority } from "../certificates.ts";
import { until } from "../daemon.ts";
import { findDaemon } from "../peers/peers.ts";
import { freePort } from "../ports.ts";

const OTHER_VERSION = process.env["AZIMUTH_TEST_ETCD"] ?? "";

/** `etcdctl` of any version does, but a wrong folder must not test the installed `etcd`. */
function findProgram(name: string): string | null {
  const other = join(OTHER_VERSION, name);
  return OTHER_VERSION !== "" && (name === "etcd" || existsSync(other)) ? other : findDaemon(name);
}

/** Why tests with etcd are skipped, or false. */
export const skipEtcd: string | false =
  (findProgram("etcd") === null || findProgram("etcdctl") === null) &&
  "no etcd and etcdctl here: scripts/install-peers.sh";

export interface Etcd {
  readonly url: string;
  readonly folder: string;
  /** Settings of a server that uses it. */
  readonly config: EtcdConfig;
  /** Resolves when it answers. `flags` are added to the usual ones. */
  start(flags?: Readonly<Record<string, string>>): Promise<void>;
  /** Replaces the data by a snapshot, while it is stopped. */
  restore(snapshot: string): void;
  /** Resolves when the process has ended. */
  kill(): Promise<void>;
  signal(signal: NodeJS.Signals): void;
  /** Runs etcdctl; gives what it prints. */
  ctl(...args: readonly string[]): string;
}

/** `isSecure`: with TLS, and only for clients with a certificate. */
export async function startEtcd(t: TestContext, isSecure = false): Promise<Etcd> {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-etcd-"));
  const files = isSecure ? writeCertificates(folder) : null;
  const port = await freePort();
  const peers = `http://127.0.0.1:${await freePort()}`;
  const url = isSecure ? `https://localhost:${port}` : `http://127.0.0.1:${port}`;
  const program = findProgram("etcd")!;
  let child: ChildProcess | null = null;
  const config: EtcdConfig = {
    ...{ endpoints: [url], prefix: "/azimuth", user: "", passwordFile: "" },
    ...{ ca: "", certificate: "", key: "", ...files?.client },
  };
  const etcd: Etcd = {
    url,
    folder,
    config,
    async start(more = {}) {
      const flags = {
        ...{ name: "test", "data-dir": join(folder, "data"), "log-level": "error" },
        ...{
          "listen-client-urls": url.replace("localhost", "127.0.0.1"),
          "advertise-client-urls": url,
        },
        ...{ "listen-peer-urls": peers, "initial-advertise-peer-urls": peers },
        ...{ "initial-cluster": `test=${peers}`, ...files?.server },
      };
      const args = Object.entries({ ...flags, ...more }).map(
        ([flag, value]) => `--${flag}=${value}`,
      );
      const env = { ...process.env, GOMAXPROCS: "1" };
      child = spawn(program, args, { stdio: "ignore", env });
      const client = createEtcdClient({ ...config, user: "" });
      await until("etcd answers", () =>
        client.get("/").then(
          () => true,
          (error) => error instanceof EtcdError || /status 404/.test(error.message),
        ),
      );
      client.close();
    },
    restore(snapshot) {
      const data = join(folder, "data");
      rmSync(data, { recursive: true });
      const member = [`--initial-cluster=test=${peers}`, `--initial-advertise-peer-urls=${peers}`];
      const args = [
        "snapshot",
        "restore",
        snapshot,
        "--name=test",
        `--data-dir=${data}`,
        ...member,
      ];
      // Since 3.5 there is a program of its own for this.
      const tool = findProgram("etcdutl");
      if (tool === null) etcd.ctl(...args);
      else execFileSync(tool, args, { stdio: "pipe" });
    },
    async kill() {
      if (child === null || child.exitCode !== null || child.signalCode !== null) return;
      const ended = new Promise((resolve) => child!.once("exit", resolve));
      child.kill("SIGKILL");
      await ended;
    },
    signal: (signal) => void child!.kill(signal),
    ctl: (...args) =>
      execFileSync(findProgram("etcdctl")!, [`--endpoints=${url}`, ...args], {
        encoding: "utf8",
        env: { ...process.env, ETCDCTL_API: "3" },
        stdio: ["ignore", "pipe", "pipe"],
      }),
  };
  t.after(async () => {
    await etcd.kill();
    rmSync(folder, { recursive: true, force: true });
  });
  await etcd.start();
  return etcd;
}

/** Flags of etcd, and settings of a client. */
function writeCertificates(folder: string) {
  const { ca, servers } = newAuthority(["localhost", "client"]);
  const write = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const [server, client] = [...servers].map(([name, { certificate, key }]) => {
    return { certificate: write(`${name}.pem`, certificate), key: write(`${name}.key`, key) };
  });
  const authority = write("ca.pem", ca);
  return {
    client: { ca: authority, ...client! },
    server: {
      ...{ "cert-file": server!.certificate, "key-file": server!.key },
      ...{ "trusted-ca-file": authority, "client-cert-auth": "true" },
    },
  };
}
