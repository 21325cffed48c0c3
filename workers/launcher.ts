// SPDX-License-Identifier: Apache-2.0
/** The process that starts the commands of probes. The prober starts it, and it ends with the prober. */
import { killGroup, launch, type Notice, type Order } from "../src/features/verdicts/launcher.ts";

/** The process group of each running command, by order id. They are killed at exit. */
const groups = new Map<number, number>();

const send = (notice: Notice): void => void process.send!(notice, undefined, undefined, () => {});

process.on("message", async (order: Order) => {
  const { id } = order;
  const finding = await launch(order, (pid) => {
    groups.set(id, pid);
    send({ id, pid });
  });
  groups.delete(id);
  send({ id, ...finding });
});

process.on("exit", () => groups.forEach(killGroup));
for (const event of ["disconnect", "SIGTERM", "SIGINT"]) process.on(event, () => process.exit());
// Ignore SIGHUP, since a reload may be sent to the whole process group of the server.
process.on("SIGHUP", () => {});
