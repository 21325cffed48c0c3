// SPDX-License-Identifier: Apache-2.0
#include "src/addon/writers.hh"

#include <fcntl.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstring>
#include <map>
#include <mutex>
#include <string>
#include <utility>

namespace azimuth {

namespace {

// The files that were written to, and not closed since.
class OpenWrites {
 public:
  void watch(const std::string& path) {
    constexpr uint32_t events = IN_MODIFY | IN_CLOSE_WRITE | IN_MOVE | IN_DELETE | IN_EXCL_UNLINK;
    const std::lock_guard lock(mutex_);
    if (queue_ < 0) queue_ = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    const int watch = inotify_add_watch(queue_, path.c_str(), events);
    if (watch >= 0) paths_[watch] = path;
    take_events();
  }

  // Inodes are compared, so a file is found by any link to it.
  bool has(int file) {
    const std::lock_guard lock(mutex_);
    take_events();
    struct stat wanted;
    if (written_.empty() || fstat(file, &wanted) != 0) return false;

    for (auto& [place, inode] : written_) {
      if (inode == Inode()) inode = find_inode(place);
      if (inode == Inode(wanted.st_dev, wanted.st_ino)) return true;
    }
    return false;
  }

 private:
  // A watch, and a name in its folder. The name is empty if the file itself is watched.
  using Place = std::pair<int, std::string>;
  using Inode = std::pair<dev_t, ino_t>;

  Inode find_inode(const Place& place) {
    const auto& [watch, name] = place;
    const std::string path = name.empty() ? paths_[watch] : paths_[watch] + "/" + name;
    struct stat status;
    return stat(path.c_str(), &status) == 0 ? Inode(status.st_dev, status.st_ino) : Inode();
  }

  void take_events() {
    std::array<char, 4096> buffer;
    for (ssize_t size = 0; (size = read(queue_, buffer.data(), buffer.size())) > 0;) {
      for (const char* at = buffer.data(); at < buffer.data() + size;) {
        inotify_event event;
        std::memcpy(&event, at, sizeof event);
        take(event, {event.wd, event.len == 0 ? "" : at + sizeof event});
        at += sizeof event + event.len;
      }
    }
  }

  void take(const inotify_event& event, const Place& place) {
    // A close may be among the lost events, and its file must not wait for ever.
    if (event.mask & IN_Q_OVERFLOW) written_.clear();
    if (event.mask & IN_IGNORED) paths_.erase(event.wd);

    const bool was_open = written_.erase(place) > 0;
    if ((event.mask & IN_MOVED_FROM) && was_open) moved_ = event.cookie;
    const bool is_moved_here = (event.mask & IN_MOVED_TO) && event.cookie == moved_;
    if ((event.mask & IN_MODIFY) || is_moved_here) written_[place] = Inode();
  }

  std::mutex mutex_;
  int queue_ = -1;
  std::map<int, std::string> paths_;
  // An inode is zero until it is needed.
  std::map<Place, Inode> written_;
  // The cookie of the last rename of an open file.
  uint32_t moved_ = 0;
};

// Never destroyed, because other threads may use it while the process exits.
OpenWrites& open_writes() {
  static OpenWrites* const writes = new OpenWrites;
  return *writes;
}

// Watches the folder in which the file really is. A file that is mounted by itself, as into a
// container, causes no events there.
void watch_place_of(int file) {
  std::array<char, PATH_MAX> text;
  const std::string link = "/proc/self/fd/" + std::to_string(file);
  const ssize_t size = readlink(link.c_str(), text.data(), text.size());
  if (size <= 0) return;

  const std::string path(text.data(), static_cast<size_t>(size));
  const std::string folder = path.substr(0, path.rfind('/') + 1);
  struct stat of_file;
  struct stat of_folder;
  if (fstat(file, &of_file) != 0 || stat(folder.c_str(), &of_folder) != 0) return;
  open_writes().watch(of_file.st_dev == of_folder.st_dev ? folder : path);
}

// These refuse leases for other reasons too, or pass on a write without its close.
bool is_remote(int file) noexcept {
  // NFS, CIFS, SMB2, Ceph, FUSE and 9P, as in statfs(2).
  constexpr std::array<uint32_t, 6> types = {0x6969,     0xff534d42, 0xfe534d42,
                                             0x00c36400, 0x65735546, 0x01021997};
  struct statfs file_system;
  return fstatfs(file, &file_system) == 0 &&
         std::ranges::count(types, static_cast<uint32_t>(file_system.f_type)) > 0;
}

}  // namespace

bool has_writer(int file, bool is_watched) noexcept {
  // A writer that comes during the lease causes a signal. SIGIO would end the process; SIGURG is
  // ignored.
  if (fcntl(file, F_SETSIG, SIGURG) == 0 && fcntl(file, F_SETLEASE, F_RDLCK) == 0) {
    fcntl(file, F_SETLEASE, F_UNLCK);
    return false;
  }
  if (errno == EAGAIN) return !is_remote(file);

  if (!is_watched) watch_place_of(file);
  return open_writes().has(file) && !is_remote(file);
}

Napi::Value has_writer_call(const Napi::CallbackInfo& info) {
  return Napi::Boolean::New(info.Env(), has_writer(info[0].As<Napi::Number>().Int32Value(), false));
}

Napi::Value watch_writers_call(const Napi::CallbackInfo& info) {
  open_writes().watch(info[0].As<Napi::String>());
  return info.Env().Undefined();
}

}  // namespace azimuth
