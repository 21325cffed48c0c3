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
import { once } from "node:events";
import { chmodSync } from "node:fs";
import type { Server } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import type { Breach } from "../../base/common/assert.ts";
import { explainListenFailure, reasonOf, TRANSIENT_RETRY_MS } from "../../base/common/reason.ts";
import { freeSocketPath } from "../../runtime/http/socket.ts";
import type { ControlView } from "../../runtime/http/view.ts";
import type { AuditDocument } from "../../state/documents/documents.ts";
import type { Access, AppOptions, Refusal } from "./app-options.ts";
import type { ApiLog } from "./carry-out.ts";
import { isLoopbackAddress } from "./guard.ts";
import { createListener, type Listener } from "./listener.ts";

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
  readonly loadServices?: AppOptions["loadServices"];
  readonly onRefused?: (why: Refusal) => void;
  readonly onBrowserRequest?: NonNullable<AppOptions["onBrowserRequest"]>;
  readonly onChange?: (entry: AuditDocument) => void;
  readonly passOn?: NonNullable<AppOptions["passOn"]>;
  /**
   * Gets the reason why a listener could not be opened. If it is set, the other listeners stay
   * open.
   */
  readonly onMissing?: MissingListener;
  /**
   * Gets a breach (a broken invariant) after its request was answered. By default the breach is
   * thrown uncaught in the thread.
   */
  readonly onBreach?: (error: Breach) => void;
}

/**
 * Gets the reason why a listener could not be opened. Returns the function to call when a retry has
 * opened it.
 */
export type MissingListener = (reason: string) => () => void;

export interface Api {
  /**
   * The open listeners, such as `http://127.0.0.1:8443` and `unix:/var/lib/azimuth/control.sock`.
   */
  readonly addresses: readonly string[];
  /** Stops listening and cuts connections; may be called twice. */
  close(): Promise<void>;
}

/** Opens one listener and returns its address. */
type Opener = (addServer: AddServer) => Promise<string>;

/** Creates the server of a listener, which is closed again if the listener cannot be opened. */
type AddServer = (address: AppOptions["address"]) => Promise<Server>;

/**
 * Opens the listeners. If one cannot be opened, it rejects with a message for the operator: a
 * public address without credentials, a port or socket in use, or a path that is too long.
 */
export async function startApi(options: ApiOptions): Promise<Api> {
  const listeners: Listener[] = [];
  const addresses: string[] = [];
  const closing = new AbortController();
  const retries: Promise<void>[] = [];

  const close = async () => {
    closing.abort();
    await Promise.allSettled(retries);
    await Promise.all(listeners.splice(0).map((listener) => listener.close()));
  };

  const { listen, socketPath, onMissing } = options;
  // Tries once to open a listener. After a failure it closes it, and throws.
  const attempt = async (opener: Opener): Promise<void> => {
    const created: Listener[] = [];
    const addServer: AddServer = async (address) => {
      const listener = await createListener({ ...options, address });
      created.push(listener);
      return listener.server;
    };
    try {
      addresses.push(await opener(addServer));
      listeners.push(...created);
    } catch (error) {
      await created[0]?.close();
      throw error;
    }
  };

  // Tries again and again, until the listener is open or the API is closed.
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

  // The first try. A failure ends the start, unless `onMissing` is set.
  const open = (opener: Opener): Promise<void> =>
    attempt(opener).catch((error) => {
      if (onMissing === undefined) throw error;
      retries.push(retry(opener, onMissing(reasonOf(error))));
    });

  try {
    if (listen !== null) await open((addServer) => openTcp(options, listen, addServer));
    if (socketPath !== null) await open((addServer) => openSocket(socketPath, addServer));
  } catch (error) {
    await close();
    throw error;
  }
  return { addresses, close };
}

async function openTcp(
  options: ApiOptions,
  { host, port }: { readonly host: string; readonly port: number },
  addServer: AddServer,
): Promise<string> {
  const isLocal = isLoopbackAddress(host);
  if (!isLocal && (options.access ?? null) === null) {
    throw new Error(
      `the API cannot listen on ${host} without certificates and tokens, only on loopback addresses such as 127.0.0.1`,
    );
  }

  const server = await addServer(host);
  try {
    const url = await listenOn(server, host, port);
    return isLocal ? url : url.replace(/^http:/, "https:");
  } catch (error) {
    const reason = explainListenFailure(error, port);
    throw new Error(`the API cannot listen on ${host} port ${port}: ${reason}`);
  }
}

/**
 * Listens and returns the URL. `::` covers both families; on a machine without IPv6 it falls back
 * to 0.0.0.0.
 */
async function listenOn(server: Server, host: string, port: number): Promise<string> {
  const buildUrl = (address: string): string => {
    const { port: bound } = server.address() as { readonly port: number };
    return `http://${address.includes(":") ? `[${address}]` : address}:${bound}`;
  };

  try {
    await once(server.listen({ host, port }), "listening");
    return buildUrl(host);
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (host !== "::" || !["EAFNOSUPPORT", "EADDRNOTAVAIL"].includes(code)) throw error;
    await once(server.listen({ host: "0.0.0.0", port }), "listening");
    return buildUrl("0.0.0.0");
  }
}

async function openSocket(path: string, addServer: AddServer): Promise<string> {
  await freeSocketPath(path);
  const server = await addServer(null);
  try {
    await once(server.listen({ path }), "listening");
  } catch (error) {
    throw new Error(`cannot listen on ${path}: ${(error as Error).message}`);
  }
  // Until this line the umask applies, which on every common system lets no other user write. It is
  // not changed for the call, because all threads share it, and worker threads cannot set it.
  chmodSync(path, 0o600);
  return `unix:${path}`;
}
