// SPDX-License-Identifier: Apache-2.0
/** Sends the request of a command to a running server, and prints the reply or the refusal. */

import { dirname } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { findServerPid } from "../threads/claim.ts";
import type { Reader, Readers } from "./actions.ts";
import {
  type ApiAddress,
  askRemote,
  askServer,
  type Method,
  type RemoteServer,
  type ServerReply,
} from "./client.ts";
import { jsonText, type VerbContext } from "./context.ts";
import { printable } from "./table.ts";
import { isColoured } from "./terminal.ts";
import { exitCodes } from "./verb-rows.ts";

/** A verb's context, and the control socket of the server it asks. */
export interface ServerContext<Own = unknown> extends VerbContext<Own> {
  readonly socketPath: string;
  /** The configuration by which the socket was found. */
  readonly serverConfig?: string;
  /** Tried if the socket does not exist. */
  readonly apiAddress?: ApiAddress | null;
  /** A server on another machine, which is used instead of the socket. */
  readonly remote?: RemoteServer | null;
}

/** A request, and how to check and print its reply. */
export interface Question<T> {
  readonly method?: Method;
  readonly path: string;
  /** Sent as JSON, or as it is. */
  readonly body?: object | Uint8Array;
  /** Selects the reader that validates the reply. */
  readonly read: (readers: Readers) => Reader<T>;
  readonly print: (document: T, colour: boolean) => string;
  /** Derives the exit code from the document. The default is success. */
  readonly code?: (document: T) => number;
}

/** Sends the request, prints the reply as text or JSON, and returns the exit code. */
export async function ask<T>(context: ServerContext, question: Question<T>): Promise<number> {
  const { terminal } = context;
  const reply = await fetchDocument(context, question.path, question.method, question.body);
  if ("code" in reply) return reply.code;

  const document = question.read(await context.actions.readers())(reply.document);
  if (context.json) {
    terminal.out(jsonText(reply.document));
    if (question.code === undefined) return exitCodes.GOOD;
    if (document !== null) return question.code(document);
  }

  if (document === null) return printUnreadable(context);
  terminal.out(question.print(document, isColoured(terminal, "out", context.color)));
  return question.code?.(document) ?? exitCodes.GOOD;
}

/** Returns the server's document, or prints the refusal and returns the exit code. */
export async function fetchDocument(
  context: ServerContext,
  path: string,
  method: Method = "GET",
  body?: object | Uint8Array,
): Promise<{ readonly document: unknown } | { readonly code: number }> {
  const reply = await request(context, path, method, body);
  return reply.kind === "document" ? reply : { code: printRefusal(context, reply) };
}

/** A starting server answers queries for some seconds before its socket exists. */
const START_WAIT_MS = 15_000;
const START_POLL_MS = 50;

/** Sends one request, and prints nothing. It waits for a server that is starting. */
export async function request(
  { terminal, socketPath, apiAddress, remote = null }: ServerContext,
  path: string,
  method: Method = "GET",
  body?: object | Uint8Array,
): Promise<ServerReply> {
  const user = method === "GET" ? "" : terminal.user();
  if (remote !== null) return askRemote(remote, method, path, user, body);

  const deadline = performance.now() + START_WAIT_MS;
  // The API's address opens before the socket. After a refusal it is not tried again, because each
  // one is audited.
  let refusal: ServerReply | undefined;
  for (;;) {
    const address = refusal ? null : apiAddress;
    const reply = await askServer(socketPath, method, path, address, user, body);
    if (reply.kind !== "unreachable" || !reply.isMissing) return reply;

    refusal ??= reply.refusal;
    if (findServerPid(dirname(socketPath)) === null || performance.now() > deadline)
      return refusal ?? reply;
    await pause(START_POLL_MS);
  }
}

/** Prints why there is no document, and returns the exit code. */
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

/** For a document that this program cannot read. */
export function printUnreadable({ terminal }: ServerContext): number {
  terminal.err(
    "azimuth: the server has another version, and its reply cannot be shown; --json prints it unchanged\n",
  );
  return exitCodes.NEGATIVE;
}
