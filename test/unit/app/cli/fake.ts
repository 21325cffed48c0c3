// SPDX-License-Identifier: Apache-2.0
/** A terminal that collects text, actions that note their calls, and a server behind a socket. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { startApi } from "../../../../src/app/api/server.ts";
import type { ConfigActions } from "../../../../src/app/cli/config-commands.ts";
import type { ExplainActions } from "../../../../src/app/cli/explain-commands.ts";
import type { ProcessActions } from "../../../../src/app/cli/process-commands.ts";
import { runProgram } from "../../../../src/app/cli/program.ts";
import type { AnycastActions } from "../../../../src/features/anycast/commands.ts";
import type { ClusterActions } from "../../../../src/features/cluster/run-context.ts";
import type { DatabaseActions } from "../../../../src/features/databases/run.ts";
import type { SourceActions } from "../../../../src/features/discovery/commands.ts";
import type { ExportActions } from "../../../../src/features/export/commands.ts";
import type { ImportActions } from "../../../../src/features/import/commands.ts";
import type { ResourceActions } from "../../../../src/features/resources/run.ts";
import type { SetupActions } from "../../../../src/features/setup/commands.ts";
import type { WhatIfActions } from "../../../../src/features/what-if/commands.ts";
import type { ZoneActions } from "../../../../src/features/zones/run.ts";
import type { ControlView } from "../../../../src/runtime/http/view.ts";
import type { Actions } from "../../../../src/runtime/terminal/actions.ts";
import type { Terminal } from "../../../../src/runtime/terminal/terminal.ts";
import { logOf, story } from "../api/sample.ts";

/** The functions of the program and of all features that a test can replace. */
export type AllActions = Actions &
  ProcessActions &
  ConfigActions &
  ExplainActions &
  AnycastActions &
  ClusterActions &
  DatabaseActions &
  SourceActions &
  ImportActions &
  WhatIfActions &
  ResourceActions &
  ExportActions &
  SetupActions &
  ZoneActions;

export interface Ran {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** Ends a command at once, as `process.exit` would. */
class Ended extends Error {
  readonly code: number;
  constructor(code: number) {
    super(`exit ${code}`);
    this.code = code;
  }
}

export interface FakeTerminal extends Terminal {
  readonly output: { out: string; err: string; finished: number | null };
}

export function fakeTerminal(changes: Partial<Terminal> = {}): FakeTerminal {
  const output = { out: "", err: "", finished: null as number | null };
  return {
    output,
    out: (text) => {
      output.out += text;
    },
    err: (text) => {
      output.err += text;
    },
    outIsTerminal: false,
    errIsTerminal: false,
    environment: {},
    folder: "/etc/here",
    exists: (path) => path === "/etc/here/azimuth.yaml",
    user: () => "ops",
    exit: (code) => {
      throw new Ended(code);
    },
    finish: (code) => {
      output.finished = code;
    },
    ...changes,
  };
}

/** Returns fake command actions with fixed results, overridden by `changes`. */
export function fakeActions(changes: Partial<AllActions> = {}): AllActions {
  return {
    runInit: async () => 0,
    runInvite: async () => 0,
    runJoin: async () => 0,
    runInstallAgent: async () => 0,
    version: "0.1.0",
    program: { script: "/opt/azimuth/bin/azimuth.mjs", node: "/usr/bin/node" },
    serve: async () => 0,
    agent: async () => 0,
    announce: async () => 0,
    check: async () => ({ faults: [], summary: { zones: 3, policies: 2 } }),
    compile: async (_, out) => ({
      faults: [],
      written: { file: out ?? "state/table.azimuth", octets: 4096, digest: "c0ffee" },
    }),
    explainOffline: async () => story,
    explainPast: async () => story,
    whatIf: async () => ({ clients: "networks", skippedLines: 0, gone: [], added: [], cases: [] }),
    databases: async () => [],
    trySource: async () => ({ endpoints: [], warnings: [] }),
    readFile: async () => new TextEncoder().encode("abc"),
    changeDatabase: async () => ({ result: "current", detail: "no news", report: null }),
    test: async (_, file) => ({ file, results: [] }),
    readZoneText: async () => ({ text: "www 60 A 192.0.2.1\n" }),
    checkZone: async ({ apex }) => ({
      faults: [],
      zone: { apex, serial: 7, records: 12, owners: 5, signed: false },
    }),
    diffZone: async () => ({ faults: [], lines: [] }),
    importConfig: async (from) => ({
      yaml: "zones: {}\n",
      notes:
        from === "nsd"
          ? []
          : [{ file: "/etc/here/named.conf", line: 3, text: "view is not mapped" }],
    }),
    askCluster: async () => ({ kind: "unreachable", detail: "no cluster" }),
    readYaml: async () => ({ value: {} }),
    exportFiles: async (config) => {
      return { config, revision: 0, resources: 0, zones: 0, links: [], warnings: [] };
    },
    sharedFiles: async () => ({ files: [] }),
    localLosses: async () => [],
    readOwnFiles: async () => ({ files: [] }),
    controlSocket: async () => null,
    checkAgent: async () => 0,
    installService: async () => [],
    hasEnded: async () => true,
    ...changes,
  };
}

/** Runs a command line of words without spaces in them. */
export async function run(
  line: string,
  actions: Partial<AllActions> = {},
  terminal: Partial<Terminal> = {},
): Promise<Ran> {
  const fake = fakeTerminal(terminal);
  const args = line.split(" ").filter((word) => word !== "");
  try {
    const code = await runProgram(fakeActions(actions), args, fake);
    return { code, out: fake.output.out, err: fake.output.err };
  } catch (error) {
    if (!(error instanceof Ended)) throw error;
    return { code: error.code, out: fake.output.out, err: fake.output.err };
  }
}

/** A server behind a socket in a folder of its own. */
export async function serveView(
  view: ControlView,
): Promise<{ readonly socketPath: string; readonly close: () => Promise<void> }> {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-cli-"));
  const socketPath = join(folder, "control.sock");
  const api = await startApi({ view, listen: null, socketPath, log: logOf() });
  const close = async () => {
    await api.close();
    rmSync(folder, { recursive: true });
  };
  return { socketPath, close };
}

/** Serves `view` until the test ends; the result runs a command line against that server. */
export async function runnerFor(t: TestContext, view: ControlView): Promise<typeof run> {
  const server = await serveView(view);
  t.after(() => server.close());
  const controlSocket = async () => server.socketPath;
  return (line, actions, terminal) => run(line, { controlSocket, ...actions }, terminal);
}
