{
  "tool": "https://github.com/kopia/kopia",
  "buildVersion": "v0-unofficial",
  "buildInfo": "-(unknown_revision)",
  "uniqueID": "aMhtkIiyCunYzizPmqgbP59ucQ/lFXFMOx/5yvZ1qfs=",
  "keyAlgo": "pbkdf2-sha256-600000",
  "encryption": "AES256_GCM",
  "encryptedBlockFormat": "TwcAG1plHqSAFZRL6x1oVtCjKumMuxZQf8QU1mVPc+E/KEChix7VC3qpfaDbKwNOZaFbHiJfZSA9YxjAIjBumIMwQPgHfywoNHZcw0SxBen8XYV3qOWt4Bmpz4Uxltld3maTNawgJydWg89HBg0xM0KrLewOLtq017PB6jRanwAGByrCxwj8wc//k3eRQfdptlJEQW+5foC62xV8bpU/oL+DXHkCuot2KAles1FaypUCiXUJ6Rajsn3xU/tlqy+Ij2GGc2YyNzSG1dDYYLaUdkVInwouolQav5/C11dzNluEDbAVV/H45CQPuGAdQ1GtQxbIqw6ucv2nQ+EiQqQuY/EqNouI3hHEQWwH+ECtRG0J6YrX8z3nK65Tc9B430nlVYJprZVZj4cQqO/uHSC/5BLkRJyl/QiIYDtkahYyN60ttNcnLZBlEl91Nj9KXouAz+xubLYJqm1X4mjPvgWhNvT8sgfbr5jLKNEXIKBAFe6KAiTK9joiXshXLAHB9SR16eZoKbdLzInk1/zR4zf6Mj1tOdINMEQZwOz+I9Q6WtBeC3upa0a1e1k/6kMGlVCJZuoIgWSIvq7cKrx5clszVkCxd/9BnK8j+H080CRnci573L3ZYnMv+nNPs6vvn5IoZq2vUk6YdvT41eqVnEhZm2kXo584JwtbERw1V36XKb+Hg7qHE7AeJN3/5WJoBG1/jWxQpRXl2AAMudHRh2AjGBFZFhwveMAx3pV2qefwhvaheX951HLYb+tQeW8cSXmS0+81R+60W8i5MWbcPnlucZTbm+MBYECqo6Xfc1f1"
}
