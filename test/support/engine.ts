// SPDX-License-Identifier: Apache-2.0
/**
 * Flags of Node.js for tests and for most of their servers. They save processor time at the cost of memory, and leave
 * cached code valid. The drill, the examples and installed packages run without them.
 */
export const ENGINE_FLAGS = [
  "--min-semi-space-size=16",
  "--no-memory-reducer",
  "--single-threaded-gc",
];

/**
 * For servers whose memory no test looks at. V8's default stays in force, so that the cached code of Node.js is valid in
 * the threads that start later.
 */
export const ROOMY_FLAGS = [...ENGINE_FLAGS, "--heap-growing-percent=0"];
