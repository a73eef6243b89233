"""Image storage on this machine's disk, and the registry client. It implements node/images/content.py.

registry.py --pull.py----------+                      +--> the keeper unpacks
a tar file  --archives.py------+--> workspace.py -----+
a build     --build_files.py---+                      +--> store.py: one folder for each layer
"""
