// SPDX-License-Identifier: Apache-2.0
/** The plans with which the drill has found faults. */

import { globSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { testPlans } from "../drill/test-plans.ts";
import { isLong } from "../support/long.ts";

const files = globSync(join(import.meta.dirname, "../drill/cases/*.json")).sort();
/** They take long, and other slow tests cover their features. */
const LONG =
  /a-revoked-token|joins-and-renewal|what-was-learned|one-version-of-a-database|share-rows|kept-sockets|private-zone|keep-their-priority|reports-agree|without-its-anycast/;
const cases = files
  .filter((file) => isLong || !LONG.test(file))
  .map((file) => {
    const name = basename(file, ".json").replaceAll("-", " ");
    return [name, JSON.parse(readFileSync(file, "utf8"))] as const;
  });

testPlans(cases);
