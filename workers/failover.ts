// SPDX-License-Identifier: Apache-2.0
/**
 * The entry of the failover thread, which tracks health, drains and load, and writes the steering
 * plans (src/runtime/failover). It runs at the priority of the threads that answer, and reads no
 * file.
 */
import { parentPort } from "node:worker_threads";
import { collectAfterStartIfIdle } from "../src/base/system/garbage.ts";
import { openSession, type Session } from "../src/runtime/failover/thread.ts";
import { guardThread } from "../src/runtime/telemetry/guard.ts";
import type { FailoverCommand, FailoverReport } from "../src/runtime/threads/messages.ts";

guardThread("failover");
const port = parentPort!;
const post = (report: FailoverReport): void => port.postMessage(report);
let session: Session | null = null;

port.on("message", (command: FailoverCommand) => {
  if (command.kind === "vantages" || command.kind === "followed") return session?.take(command);
  if (command.kind === "prober") return session?.setProber(command.port);

  // All other commands end the session. "failover" opens a new one, and "hand-back" sends the
  // health of the old one to a restarted control thread.
  const knownHealth = session?.end() ?? null;
  session = command.kind === "failover" ? openSession(command, post) : null;
  if (command.kind === "stop") process.exit();
  if (command.kind !== "hand-back") return;

  command.port.postMessage(knownHealth);
  post({ kind: "ready" });
});

post({ kind: "ready" });
collectAfterStartIfIdle();
