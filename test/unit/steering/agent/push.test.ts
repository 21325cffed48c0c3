// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { pushReport } from "../../../../src/steering/agent/push.ts";
import { serveHttp } from "../plugins/servers.ts";

test("each name server gets the load, and one that refuses it is named", async (t) => {
  const asked: string[] = [];
  const bodies: string[] = [];
  const serve = (status: number) =>
    serveHttp(t, (request, response) => {
      asked.push(`${request.method} ${request.url}`);
      request.setEncoding("utf8").on("data", (text: string) => bodies.push(text));
      response.writeHead(status).end();
    });
  const urls = [200, 200, 404].map(serve);
  const ports = await Promise.all(urls);
  const options = { endpoint: "www/fra1", load: "requests", tokenFile: "" };
  const report = { at: 1, draining: false, load: { requests: 812 }, capacity: { requests: 2000 } };
  const at = (port: number) => `http://127.0.0.1:${port}`;
  await pushReport({ ...options, urls: ports.slice(0, 2).map(at) }, report);
  const wanted = "POST /api/v1/load?endpoint=www%2Ffra1&load=812&capacity=2000";
  assert.deepEqual(asked, [wanted, wanted]);
  const latencies = { at: 5, ms: { "192.0.2.0/24": 12.5 } };
  await pushReport({ ...options, urls: [at(ports[0]!)] }, { ...report, latencies });
  assert.deepEqual(
    bodies.map((text) => JSON.parse(text)),
    [{ latencies }],
  );
  await assert.rejects(pushReport({ ...options, urls: ports.map(at) }, report), /status 404$/);
  const other = { ...options, load: "players", urls: [at(ports[0]!)] };
  await assert.rejects(pushReport(other, report), /players is not measured/);
});

test("reports share one connection, and have the reason for missing latencies", async (t) => {
  const bodies: string[] = [];
  const sockets = new Set<unknown>();
  const port = await serveHttp(t, async (request, response) => {
    sockets.add(request.socket);
    bodies.push((await request.toArray()).join(""));
    response.end("{}");
  });
  const options = {
    endpoint: "www/fra1",
    load: "cpu",
    tokenFile: "",
    urls: [`http://127.0.0.1:${port}`],
  };
  const report = { at: 1, draining: false, load: { cpu: 0.5 }, capacity: {} };
  const latencyProblem = { at: 5, reason: "no ss", mayBeIdle: false };

  await pushReport(options, { ...report, latencyProblem });
  await nextTurn();
  await pushReport(options, report);
  assert.deepEqual([bodies, sockets.size], [[JSON.stringify({ latencyProblem }), ""], 1]);
});
