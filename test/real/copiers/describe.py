"""Prints each property of each entry of a tree as JSON. It shares no code with any copier."""

import collections, hashlib, json, os, stat, sys

found = collections.defaultdict(dict)
first_names = {}


def visit(path, name):
    s = os.lstat(path)
    found['names'][name] = stat.S_IFMT(s.st_mode)
    found['owners'][name] = [s.st_uid, s.st_gid]
    found['modes'][name] = oct(s.st_mode)
    found['times'][name], found['fractions'][name] = divmod(s.st_mtime_ns, 10**9)
    for key in os.listxattr(path, follow_symlinks=False):
        kind = 'acls' if 'posix_acl' in key else 'capabilities' if key == 'security.capability' else 'attributes'
        if key != 'security.selinux' and not key.startswith('btrfs.'):
            found[kind][f'{name} {key}'] = os.getxattr(path, key, follow_symlinks=False).hex()
    first = first_names.setdefault((s.st_dev, s.st_ino), name)
    if first != name:
        found['hardLinks' if stat.S_ISREG(s.st_mode) else 'specialLinks'][name] = first
    if stat.S_ISDIR(s.st_mode):
        for child in sorted(os.listdir(path)):
            visit(path + b'/' + child, name + '/' + child.decode('latin1'))
    elif stat.S_ISREG(s.st_mode):
        with open(path, 'rb') as file:
            found['contents'][name] = hashlib.sha256(file.read()).hexdigest()
            if s.st_size > 2**20 and os.lseek(file.fileno(), 0, os.SEEK_HOLE) < s.st_size:
                found['holes'][name] = True
    elif stat.S_ISLNK(s.st_mode):
        found['symlinks'][name] = os.readlink(path).decode('latin1')
    else:
        found['specials'][name] = s.st_rdev


visit(os.fsencode(sys.argv[1]), '.')
print(json.dumps(found))
