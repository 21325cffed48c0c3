// SPDX-License-Identifier: Apache-2.0
/** Sends the request of a command to a running server, and prints the reply or the refusal. */

import { dirname } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { ApiCall } from "../../base/common/api.ts";
import { nowMs } from "../../base/system/clock.ts";
import { findServerPid } from "../threads/claim.ts";

import {
  askRemote,
  askServer,
  type FindApiAddress,
  type RemoteServer,
  type ServerReply,
} from "./client.ts";
import { printDocument, type VerbContext } from "./context.ts";
import { printable } from "./table.ts";
import { exitCodes } from "./verb-rows.ts";

export interface ServerContext<Own = unknown> extends VerbContext<Own> {
  readonly socketPath: string;
  /** The configuration by which the socket was found. */
  readonly serverConfig?: string;
  /** Called only if the socket does not exist, because it checks the configuration. */
  readonly findApiAddress?: FindApiAddress;
  /** A server on another machine, which is used instead of the socket. */
  readonly remote?: RemoteServer | null;
}

export interface Output<T> {
  readonly print: (document: T, colour: boolean) => string;
  /** Derives the exit code from the document. The default is success. */
  readonly code?: ((document: T) => number) | undefined;
}

export async function ask<T>(
  context: ServerContext,
  call: ApiCall<T>,
  output: Output<NoInfer<T>>,
): Promise<number> {
  const reply = await fetchDocument(context, call);
  return "code" in reply ? reply.code : printOutput(context, reply.document, output);
}

/** Returns the exit code. */
export function printOutput<T>(context: VerbContext, document: T, output: Output<T>): number {
  printDocument(context, document, output.print);
  return output.code?.(document) ?? exitCodes.GOOD;
}

/** Returns the server's document, or prints the refusal and returns the exit code. */
export async function fetchDocument<T>(
  context: ServerContext,
  call: ApiCall<T>,
): Promise<{ readonly document: T } | { readonly code: number }> {
  const reply = await request(context, call);
  return reply.kind === "document" ? reply : { code: printRefusal(context, reply) };
}

/** A starting server answers queries for some seconds before its socket exists. */
const START_WAIT_MS = 15_000;
const START_POLL_MS = 50;

const NO_SOCKET =
  "The server has no control socket, as when its state folder cannot be written. Use --server and --token-file.";

/** Sends one request, and prints nothing. It waits for a server that is starting. */
export async function request<T>(
  { terminal, socketPath, findApiAddress, remote = null }: ServerContext,
  call: ApiCall<T>,
): Promise<ServerReply<T>> {
  const user = call.method === "GET" ? "" : terminal.user();
  if (remote !== null) return askRemote(remote, call, user);

  const deadline = nowMs() + START_WAIT_MS;
  // The API's address opens before the socket. After a refusal it is not tried again, because each
  // one is audited.
  let refusal: ServerReply<never> | undefined;
  for (;;) {
    const reply = await askServer(socketPath, call, refusal ? null : findApiAddress, user);
    if (reply.kind !== "unreachable" || !reply.isMissing) return reply;

    refusal ??= reply.refusal;
    if (findServerPid(dirname(socketPath)) === null || nowMs() > deadline)
      return refusal?.kind === "problem" ? { ...refusal, reasons: [NO_SOCKET] } : reply;
    await pause(START_POLL_MS);
  }
}

export function printRefusal(
  { terminal, socketPath, remote = null }: ServerContext,
  reply: Exclude<ServerReply, { readonly kind: "document" }>,
): number {
  if (reply.kind === "unreachable") {
    const target = remote?.url ?? socketPath;
    terminal.err(
      `azimuth: no server answers at ${printable(target)}: ${printable(reply.reason)}\n`,
    );
    return exitCodes.UNREACHABLE;
  }

  const lines = [reply.detail, ...reply.reasons.map((reason) => `  ${reason}`)];
  terminal.err(`azimuth: ${lines.map(printable).join("\n")}\n`);
  return exitCodes.NEGATIVE;
}
