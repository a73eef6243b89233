"""The guided tour of `shoal demo`. Start reading at scenes.py; guide.py prints and counts checks."""
