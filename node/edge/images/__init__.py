"""The files of images on this machine's disk, and registries. See node/images/content.py.

registry.py --distribution.py--+                      +--> the keeper unpacks
a tar file  --archives.py------+--> workspace.py -----+
a build     --build_files.py---+                      +--> store.py: one folder for each layer
"""
