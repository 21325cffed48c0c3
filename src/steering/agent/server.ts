// SPDX-License-Identifier: Apache-2.0
/**
 * The agent's HTTP(S) server. It serves the last report at /load (JSON) and /metrics (Prometheus),
 * and checks the token or the client certificate.
 *
 * Invariants
 *   H1  If a token or a certificate authority for clients is configured, other clients learn
 *       nothing, not even which pages exist.
 *   H2  The comparison of tokens takes the same time for all wrong ones.
 */
import { createHash, timingSafeEqual } from "node:crypto";
import { readFileSync } from "node:fs";
import type { IncomingMessage, RequestListener, Server, ServerResponse } from "node:http";
import type { Server as TlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { explainListenFailure } from "../../base/common/reason.ts";
import { createCloser } from "../../base/system/close-server.ts";
import { readFileStamp } from "../../base/system/file-stamp.ts";
import { markTrustAnchors } from "../../base/system/tls-peer.ts";
import type { AgentOptions } from "./options.ts";
import { type Report, reportToJson, reportToMetrics } from "./report.ts";

/**
 * These modules are loaded without `import`, which would evaluate every export. One export loads a
 * whole HTTP client, which takes a quarter of the memory that the agent may use.
 */
const http = () => process.getBuiltinModule("node:http");
const https = () => process.getBuiltinModule("node:https");

/** Name servers keep their connections for up to a minute. */
const IDLE_MS = 75_000;
const CONNECTIONS_MAX = 256;
const REQUEST_MS = 10_000;

export type AgentServerOptions = Pick<AgentOptions, "listen" | "certificate" | "key" | "clientCa">;

export interface AgentServer {
  readonly port: number;
  /**
   * Loads the certificate files if they have changed. If they are unusable, it throws and keeps the
   * old ones.
   */
  renew(): void;
  close(): Promise<void>;
}

/**
 * Creates the request handler. `token` returns the required token: "" if none is required, null to
 * refuse every request.
 */
export function createPages(
  report: () => Report | null,
  token: () => string | null,
): RequestListener {
  return (request, response) => {
    if (!isAllowed(request, token())) {
      send(response, 401, "text/plain", "a token is needed\n", { "www-authenticate": "Bearer" });
      return;
    }

    const [path] = (request.url ?? "").split("?");
    const isRead = request.method === "GET" || request.method === "HEAD";
    const lastReport = report();

    if ((path !== "/load" && path !== "/metrics") || !isRead) {
      send(response, isRead ? 404 : 405, "text/plain", "the pages are /load and /metrics\n");
    } else if (lastReport === null) {
      send(response, 503, "text/plain", "nothing is measured yet\n");
    } else if (path === "/load") {
      send(response, 200, "application/json", reportToJson(lastReport));
    } else {
      send(response, 200, "text/plain; version=0.0.4", reportToMetrics(lastReport));
    }
  };
}

/** Compares digests, because they have the same length whatever was sent (H2). */
function isAllowed({ headers }: IncomingMessage, token: string | null): boolean {
  if (token === "") return true;
  const sentToken = /^Bearer +(\S+)$/i.exec(headers.authorization ?? "")?.[1] ?? "";
  const digest = (text: string) => createHash("sha256").update(text).digest();
  // A null token refuses even a request without a token, whose digest would match that of "".
  return timingSafeEqual(digest(sentToken), digest(token ?? "")) && token !== null;
}

function send(
  response: ServerResponse,
  status: number,
  type: string,
  body: string,
  extraHeaders: Readonly<Record<string, string>> = {},
): void {
  const length = Buffer.byteLength(body);
  response.writeHead(status, {
    "content-type": type,
    "content-length": length,
    "cache-control": "no-store",
    ...extraHeaders,
  });
  response.end(body);
}

/** Listens; rejects if it cannot. */
export async function openAgentServer(
  options: AgentServerOptions,
  pages: RequestListener,
): Promise<AgentServer> {
  const { listen, certificate } = options;
  const limits = { requestTimeout: REQUEST_MS, headersTimeout: REQUEST_MS };
  const server: Server | TlsServer =
    certificate === ""
      ? http().createServer(limits, pages)
      : https().createServer({ ...limits, ...readTlsOptions(options) }, pages);
  server.keepAliveTimeout = IDLE_MS;
  server.maxConnections = CONNECTIONS_MAX;
  const close = createCloser(server);

  await new Promise<void>((resolve, reject) => {
    const { host, port } = listen;
    server.once("error", (error) => {
      reject(new Error(`cannot listen on port ${port}: ${explainListenFailure(error, port)}`));
    });
    server.listen(host === "" ? { port } : { host, port }, resolve);
  });

  // The modification times of the certificate files at the last attempt to load them. Without TLS
  // it is always "", so `renew` does nothing.
  let stamp = readCertificateStamp(options);
  return {
    port: (server.address() as AddressInfo).port,
    renew() {
      const next = readCertificateStamp(options);
      if (next === stamp) return;
      (server as TlsServer).setSecureContext(readTlsOptions(options));
      stamp = next;
    },
    close,
  };
}

function readTlsOptions({ certificate, key, clientCa }: AgentServerOptions) {
  const pair = { cert: readFileSync(certificate), key: readFileSync(key) };
  if (clientCa === "") return pair;
  const ca = markTrustAnchors(readFileSync(clientCa));
  return { ...pair, ca, requestCert: true, rejectUnauthorized: true };
}

function readCertificateStamp({ certificate, key, clientCa }: AgentServerOptions): string {
  const files = [certificate, key, clientCa].filter((file) => file !== "");
  return files.map(readFileStamp).join();
}
