// SPDX-License-Identifier: Apache-2.0
/** Web servers on loopback addresses for a name with two places, and clients that the built-in database knows. */
import type { TestContext } from "node:test";
import { startWeb } from "./daemon-web.ts";

export const [FRANKFURT, WASHINGTON] = ["127.0.0.11", "127.0.0.12"];
/** Client subnets only: nothing is sent there. */
export const [GERMAN, AMERICAN] = ["141.1.1.0/24", "18.9.22.0/24"];

/** Both have the same port. */
export async function startTwoPlaces(t: TestContext) {
  const frankfurt = await startWeb(t, FRANKFURT);
  const washington = await startWeb(t, WASHINGTON, frankfurt.port);
  return {
    frankfurt,
    washington,
    probe: `http://:${frankfurt.port}/health`,
    words: [`${FRANKFURT}@Frankfurt`, `${WASHINGTON}@IAD`],
  };
}
