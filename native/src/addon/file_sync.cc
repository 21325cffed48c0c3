// SPDX-License-Identifier: Apache-2.0
#include "src/addon/file_sync.hh"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cerrno>
#include <memory>
#include <span>
#include <vector>

namespace azimuth {

namespace {

// On other file systems, such as FUSE, syncfs may return before the data is on disk.
bool has_durable_syncfs(int file) noexcept {
  struct statfs file_system;
  if (fstatfs(file, &file_system) != 0) return false;
  const auto type = static_cast<uint32_t>(file_system.f_type);
  return type == EXT4_SUPER_MAGIC || type == XFS_SUPER_MAGIC || type == BTRFS_SUPER_MAGIC;
}

int sync_all(std::span<const int> files) noexcept {
  if (files.empty() || !has_durable_syncfs(files[0])) return ENOSYS;
  // A sandbox may forbid the call.
  if (syncfs(files[0]) != 0) return errno == EPERM ? ENOSYS : errno;

  // Before Linux 5.8, syncfs reports no failed write. This call does, and has nothing left to wait for.
  for (const int file : files) {
    if (sync_file_range(file, 0, 0, SYNC_FILE_RANGE_WAIT_AFTER) != 0)
      return errno == EPERM ? ENOSYS : errno;
  }
  // Without a journal, ext4 writes the last metadata after it has flushed the cache of the disk.
  return fsync(files[0]) == 0 ? 0 : errno;
}

struct Job {
  std::vector<int> files;
  napi_deferred deferred = nullptr;
  napi_async_work work = nullptr;
  int error = ECANCELED;
};

void run_job(napi_env, void* data) {
  Job& job = *static_cast<Job*>(data);
  job.error = sync_all(job.files);
}

// Resolves the promise. These calls may fail in a terminating thread, where nothing awaits it.
void end_job(napi_env env, napi_status, void* data) {
  const std::unique_ptr<Job> job(static_cast<Job*>(data));
  napi_value error = nullptr;
  if (napi_create_int32(env, job->error, &error) == napi_ok)
    napi_resolve_deferred(env, job->deferred, error);
  napi_delete_async_work(env, job->work);
}

}  // namespace

Napi::Value sync_files(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  const auto files = info[0].As<Napi::Int32Array>();
  auto job = std::make_unique<Job>();
  job->files.assign(files.Data(), files.Data() + files.ElementLength());

  napi_value promise = nullptr;
  const napi_value name = Napi::String::New(env, "syncFiles");
  const bool is_queued = napi_create_promise(env, &job->deferred, &promise) == napi_ok &&
                         napi_create_async_work(env, nullptr, name, run_job, end_job, job.get(),
                                                &job->work) == napi_ok &&
                         napi_queue_async_work(env, job->work) == napi_ok;
  if (!is_queued) return Napi::Number::New(env, ENOSYS);

  // From here on, end_job owns the job.
  static_cast<void>(job.release());
  return {env, promise};
}

}  // namespace azimuth
