// SPDX-License-Identifier: Apache-2.0
/** Lets the sockets of the service hold the queries of a restart, as the Debian package does (deploy/debian/30-azimuth.conf). */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";

/** The default of node.udp.bufferKiB. Octets. */
const BUFFER_SIZE = 4096 * 1024;

const SETTING = `# Written by azimuth. Queries wait in the buffers of its sockets during a restart.
-net.core.rmem_max = ${BUFFER_SIZE}
`;

/** Raises the limit now and for each boot, unless it is high enough. Returns a line on what it has done. */
export function raiseBufferLimit(root = "/"): string[] {
  const limit = join(root, "proc/sys/net/core/rmem_max");
  const file = join(root, "etc/sysctl.d/30-azimuth.conf");

  try {
    // A container may not see it.
    if (!existsSync(limit) || Number(readFileSync(limit, "latin1")) >= BUFFER_SIZE) return [];
    writeFileSync(limit, String(BUFFER_SIZE));
    writeFileSync(file, SETTING);
    return [`Wrote ${file}.`];
  } catch (error) {
    return [
      `net.core.rmem_max stays below 4 MiB, so a restart may lose queries: ${reasonOf(error)}.`,
    ];
  }
}
