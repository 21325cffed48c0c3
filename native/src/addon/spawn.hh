// SPDX-License-Identifier: Apache-2.0
//
// Starts a child process with posix_spawn, which does not copy this process.
//
// Node.js uses fork. The system then copies the page tables of all table memory, and every page
// that a thread writes to. That stalls the answering threads for about a tenth of a second.
#pragma once
#include <sys/types.h>

#include <span>

namespace azimuth {

struct Started {
  int error = 0;   // An errno, or 0.
  pid_t pid = -1;  // The child, which leads a new process group.
  int link = -1;   // Our end of a socket pair. The other end is descriptor 3 in the child.
};

// `arguments` and `environment` end with a null. The child gets `descriptors` as numbers 4 and up.
Started start_program(char* const* arguments, char* const* environment,
                      std::span<const int> descriptors);

}  // namespace azimuth
