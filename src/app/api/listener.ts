// SPDX-License-Identifier: Apache-2.0
/**
 * A listener of the API that loads the application (app.ts) and the late services at its first connection.
 * Fastify and the routes take a tenth of a small server's start and memory, and many servers are seldom asked.
 *
 * An upgrade replaces the files of the program before it sends its request. So the compiled program
 * reads these scripts at its start (`READ_AHEAD` in scripts/compile.mjs), and the sources are imported at once.
 */
import { createServer, type Server } from "node:net";
import type { FastifyInstance } from "fastify";
import { type AppOptions, throwLater } from "./app-options.ts";

export interface Listener {
  /** Listen with it. It passes each connection on to the application's HTTP server. */
  readonly server: Server;
  /** Stops listening and cuts connections. */
  close(): Promise<void>;
}

const importApp = () => import("./app.ts");

export async function createListener(options: AppOptions): Promise<Listener> {
  if (import.meta.url.endsWith(".ts")) await importApp();

  // These are the options of an HTTP server.
  const server = createServer({ allowHalfOpen: true, noDelay: true });
  let loading: Promise<FastifyInstance> | null = null;
  server.on("connection", (socket) => {
    socket.on("error", () => socket.destroy());
    loading ??= loadApp(options);
    loading.then((app) => {
      // The client may have left during the loading.
      if (socket.readable) app.server.emit("connection", socket);
      else socket.destroy();
    }, throwLater);
  });

  const close = async (): Promise<void> => {
    server.close();
    await (await loading)?.close();
  };
  return { server, close };
}

async function loadApp(options: AppOptions): Promise<FastifyInstance> {
  await options.loadServices?.();
  const app = (await importApp()).createApp(options);
  await app.ready();
  // At this event an HTTP server begins to track its connections and their timeouts.
  app.server.emit("listening");
  return app;
}
