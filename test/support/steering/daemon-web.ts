// SPDX-License-Identifier: Apache-2.0
/** Endpoints to be probed: real HTTP servers that can be well, ill, silent or gone. */
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import type { TestContext } from "node:test";
import { freePort } from "../ports.ts";

export type Mood = "well" | "ill" | "silent" | "gone";

export interface WebEndpoint {
  readonly port: number;
  /** well: 200. ill: 500. silent: takes the request and never answers. gone: refuses connections. */
  become(mood: Mood): Promise<void>;
  /** Requests seen so far. */
  readonly seen: () => number;
  /** Method, host and path of the last one. */
  readonly last: () => string;
}

/** Starts an HTTP endpoint that a test can make healthy, failing, silent or unreachable. */
export async function startWeb(
  t: TestContext,
  host = "127.0.0.1",
  given?: number,
  /** Other paths get 404. Not given: it has all. */
  path?: string,
): Promise<WebEndpoint> {
  let mood: Mood = "well";
  let seen = 0;
  let last = "";
  let server: Server | null = null;
  const open = (port: number): Promise<number> => {
    const opened = createServer(({ method, headers, url }, response) => {
      seen += 1;
      last = `${method} ${headers.host} ${url}`;
      if (mood === "silent") return;
      const found = path === undefined || url === path ? 200 : 404;
      response.writeHead(mood === "ill" ? 500 : found, { connection: "close" }).end();
    });
    server = opened;
    return new Promise((resolve, reject) => {
      opened.once("error", reject);
      opened.listen(port, host, () => resolve((opened.address() as AddressInfo).port));
    });
  };
  const close = (): Promise<void> =>
    new Promise((resolve) => {
      if (server === null) return resolve();
      server.close(() => resolve());
      server.closeAllConnections();
      server = null;
    });
  t.after(close);
  // Nobody else gets it while the endpoint is gone.
  const port = await open(given ?? (await freePort()));
  return {
    port,
    seen: () => seen,
    last: () => last,
    become: async (next) => {
      mood = next;
      if (next === "gone") await close();
      else if (server === null) await open(port);
    },
  };
}
