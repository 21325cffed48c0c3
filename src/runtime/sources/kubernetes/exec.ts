// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the credential plugin of a kubeconfig (`exec`), which EKS, GKE and AKS require. Its result
 * is cached until it expires or is refused. The plugin's output is never shown, because it may be
 * secret.
 */
import { execFile } from "node:child_process";
import { resolve } from "node:path";
import * as z from "zod";
import { reasonOf } from "../../../base/common/reason.ts";
import { dropCapabilities } from "../../../base/system/capabilities.ts";
import { listOf, parseJson, requireShape } from "../shapes.ts";

const RUN_MS_MAX = 30_000;
const OUTPUT_SIZE_MAX = 1024 * 1024;
/** A credential is renewed this long before it expires. */
const MARGIN_MS = 10_000;

export const execFields = z.object({
  apiVersion: z.string(),
  command: z.string(),
  args: listOf(z.coerce.string()),
  env: listOf(z.object({ name: z.string(), value: z.coerce.string() })),
  interactiveMode: z.string().nullish(),
  provideClusterInfo: z.boolean().nullish(),
});
type Exec = z.infer<typeof execFields>;

const text = z.string().nullish();
const output = z.object({
  status: z.object({
    token: text,
    clientCertificateData: text,
    clientKeyData: text,
    expirationTimestamp: text,
  }),
});
type Credential = z.infer<typeof output>["status"];

/** `folder` is that of the kubeconfig. The watches of one source share a run. */
export function createCredentialPlugin(folder: string, signal: AbortSignal) {
  let cached: { key: string; untilMs: number; credential: Promise<Credential> } | null = null;
  return {
    forget(): void {
      cached = null;
    },
    async get(exec: Exec, server: string, ca: string): Promise<Credential> {
      const key = JSON.stringify([exec, server, ca]);
      if (cached?.key === key && Date.now() < cached.untilMs) return cached.credential;

      const credential = runPlugin(exec, folder, buildExecInfo(exec, server, ca), signal);
      const entry = { key, untilMs: Number.POSITIVE_INFINITY, credential };
      cached = entry;
      try {
        const { expirationTimestamp } = await credential;
        if (expirationTimestamp) entry.untilMs = Date.parse(expirationTimestamp) - MARGIN_MS;
      } catch {
        entry.untilMs = 0;
      }
      return credential;
    },
  };
}

function buildExecInfo(
  { apiVersion, provideClusterInfo }: Exec,
  server: string,
  ca: string,
): string {
  const cluster = { server, "certificate-authority-data": Buffer.from(ca).toString("base64") };
  const spec = { interactive: false, ...(provideClusterInfo && { cluster }) };
  return JSON.stringify({ apiVersion, kind: "ExecCredential", spec });
}

async function runPlugin(exec: Exec, folder: string, info: string, signal: AbortSignal) {
  const { command, args, interactiveMode } = exec;
  const name = `the credential plugin ${command}`;
  if (interactiveMode === "Always") throw new Error(`${name} needs a terminal`);

  const pluginEnv = Object.fromEntries(exec.env.map(({ name, value }) => [name, value]));
  const options = {
    env: { ...process.env, ...pluginEnv, KUBERNETES_EXEC_INFO: info },
    timeout: RUN_MS_MAX,
    maxBuffer: OUTPUT_SIZE_MAX,
    killSignal: "SIGKILL",
    signal,
  } as const;
  const program = command.includes("/") ? resolve(folder, command) : command;

  const printed = await new Promise<string>((done, fail) => {
    const child = execFile(...dropCapabilities(program, args), options, (error, stdout) => {
      if (error === null) done(stdout);
      else fail(new Error(`${name} ${describeExit(error)}`));
    });
    child.stdin?.end();
  });

  try {
    const { status } = requireShape(output, parseJson(printed));
    if (status.token || status.clientCertificateData) return status;
    throw new Error("neither a token nor a certificate");
  } catch (error) {
    throw new Error(`${name} printed no ExecCredential: ${reasonOf(error)}`);
  }
}

function describeExit(error: { code?: unknown; killed?: boolean; signal?: unknown }): string {
  if (error.code === "ERR_CHILD_PROCESS_STDIO_MAXBUFFER") return "prints too much";
  if (error.killed) return `took longer than ${RUN_MS_MAX / 1000} seconds`;
  if (typeof error.code === "string") return `cannot be started: ${reasonOf(error)}`;
  return `exited with ${error.signal ?? `status ${error.code}`}; run it as the server's user to see why`;
}
