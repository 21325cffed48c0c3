// SPDX-License-Identifier: Apache-2.0
/**
 * Starts the API: the same routes over TCP and on a Unix socket.
 *
 * Read this first. There are two listeners for two kinds of clients. Scrapers, programs and other
 * machines use TCP. The command line uses the socket in the state folder, where the file
 * permissions control access.
 *
 * Invariants
 *   V1  On addresses that other machines can reach, TLS and authentication are required.
 *   V2  The socket file has mode 0600 and is gone after `close`.
 *   V3  Either all requested listeners are open or none is, unless the caller handles missing ones
 *       (`onMissing`). These are opened as soon as that is possible.
 */
import { chmodSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import type { FastifyInstance } from "fastify";
import type { Breach } from "../../base/common/assert.ts";
import { explainListenFailure, reasonOf, TRANSIENT_RETRY_MS } from "../../base/common/reason.ts";
import { freeSocketPath } from "../../runtime/http/socket.ts";
import type { ControlView } from "../../runtime/http/view.ts";
import type { AuditDocument } from "../../state/documents/documents.ts";
import { type Access, type AppOptions, createApp } from "./app.ts";
import type { ApiLog } from "./carry-out.ts";
import type { Refusal } from "./gate.ts";
import { isLoopbackAddress } from "./guard.ts";

export interface ApiOptions {
  readonly view: ControlView;
  /** An address, not a name; port 0 lets the system choose. Null for no HTTP over TCP. */
  readonly listen: { readonly host: string; readonly port: number } | null;
  /** Path of the control socket; null for none. Its folder must exist. */
  readonly socketPath: string | null;
  readonly log: ApiLog;
  /** Without it, only a loopback address can be listened on, and without TLS. */
  readonly access?: Access | null;
  readonly sessions?: AppOptions["sessions"];
  readonly onRefused?: (why: Refusal) => void;
  readonly onBrowserRequest?: NonNullable<AppOptions["onBrowserRequest"]>;
  readonly onChange?: (entry: AuditDocument) => void;
  readonly passOn?: NonNullable<AppOptions["passOn"]>;
  /** Gets why a listener could not be opened; the others are kept then. */
  readonly onMissing?: MissingListener;
  /** Gets a breach of a route after its request was answered; throws it to the thread unless given. */
  readonly onBreach?: (error: Breach) => void;
}

/** Returns what is to be called when the listener has been opened after all. */
export type MissingListener = (reason: string) => () => void;

export interface Api {
  /** `http://127.0.0.1:8443` and `unix:/var/lib/azimuth/control.sock`, as far as asked for. */
  readonly addresses: readonly string[];
  /** Stops listening and cuts connections; may be called twice. */
  close(): Promise<void>;
}

/** Opens one listener and returns its address. It puts the app into `made`, also if it then fails. */
type Opener = (made: FastifyInstance[]) => Promise<string>;

/**
 * Opens the listeners. Rejects with an error whose message is for people if one cannot be opened:
 * an address that others can reach, a taken port or socket, a path that is too long.
 */
export async function startApi(options: ApiOptions): Promise<Api> {
  const apps: FastifyInstance[] = [];
  const addresses: string[] = [];
  const closing = new AbortController();
  const retries: Promise<void>[] = [];
  const close = async () => {
    closing.abort();
    await Promise.allSettled(retries);
    await Promise.all(apps.splice(0).map((app) => app.close()));
  };
  const { listen, socketPath, onMissing } = options;
  const attempt = async (opener: Opener): Promise<void> => {
    const made: FastifyInstance[] = [];
    try {
      addresses.push(await opener(made));
      apps.push(...made);
    } catch (error) {
      await made[0]?.close();
      throw error;
    }
  };
  const retry = async (opener: Opener, onOpen: () => void): Promise<void> => {
    while (!closing.signal.aborted) {
      try {
        await pause(TRANSIENT_RETRY_MS, null, { signal: closing.signal, ref: false });
        await attempt(opener);
        return onOpen();
      } catch {
        // The first reason has been reported.
      }
    }
  };
  const open = (opener: Opener): Promise<void> =>
    attempt(opener).catch((error) => {
      if (onMissing === undefined) throw error;
      retries.push(retry(opener, onMissing(reasonOf(error))));
    });
  try {
    if (listen !== null) await open((made) => openTcp(options, listen, made));
    if (socketPath !== null) await open((made) => openSocket(options, socketPath, made));
  } catch (error) {
    await close();
    throw error;
  }
  return { addresses, close };
}

async function openTcp(
  options: ApiOptions,
  { host, port }: { readonly host: string; readonly port: number },
  apps: FastifyInstance[],
): Promise<string> {
  const isLocal = isLoopbackAddress(host);
  if (!isLocal && (options.access ?? null) === null) {
    throw new Error(
      `the API cannot listen on ${host} without certificates and tokens, only on loopback addresses such as 127.0.0.1`,
    );
  }
  const app = createApp({ ...options, address: host });
  apps.push(app);
  try {
    const url = await listenOn(app, host, port);
    return isLocal ? url : url.replace(/^http:/, "https:");
  } catch (error) {
    const reason = explainListenFailure(error, port);
    throw new Error(`the API cannot listen on ${host} port ${port}: ${reason}`);
  }
}

/** `::` is every address of both families; on a machine without IPv6 those of the other are left. */
async function listenOn(app: FastifyInstance, host: string, port: number): Promise<string> {
  // Fastify names the first address of the machine instead of a wildcard.
  const urlOf = (at: string): string => {
    const { port: bound } = app.server.address() as { readonly port: number };
    return `http://${at.includes(":") ? `[${at}]` : at}:${bound}`;
  };
  try {
    await app.listen({ host, port });
    return urlOf(host);
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (host !== "::" || !["EAFNOSUPPORT", "EADDRNOTAVAIL"].includes(code)) throw error;
    await app.listen({ host: "0.0.0.0", port });
    return urlOf("0.0.0.0");
  }
}

async function openSocket(
  options: ApiOptions,
  path: string,
  apps: FastifyInstance[],
): Promise<string> {
  await freeSocketPath(path);
  const app = createApp({ ...options, address: null });
  apps.push(app);
  try {
    await app.listen({ path });
  } catch (error) {
    throw new Error(`cannot listen on ${path}: ${(error as Error).message}`);
  }
  // Between listening and this line the umask rules, which on every common system lets nobody else
  // write; a umask of one's own would be shared with the other threads, and worker threads have none.
  chmodSync(path, 0o600);
  return `unix:${path}`;
}
